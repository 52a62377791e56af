# Publishes the image, the chart and the site of a release. It builds nothing, and uses only the files that the owner has
# signed (docs/internals/releasing.md).
name: Publish
on:
  release:
    types: [published]
permissions:
  contents: read
jobs:
  registry:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      packages: write
    env:
      REGISTRY_HOST: ${{ vars.REGISTRY_HOST }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09  # v5.1.0
        with:
          persist-credentials: false
      - name: Download the release, and log in
        run: |
          gh release download "$GITHUB_REF_NAME" --dir dist
          for tool in skopeo "helm registry"; do
            $tool login --username "$GITHUB_ACTOR" --password-stdin "${REGISTRY_HOST:?set this variable of the repository}" <<<"$GH_TOKEN"
          done
        env:
          GH_TOKEN: ${{ github.token }}
      - run: scripts/release publish | tee "$GITHUB_STEP_SUMMARY"
        shell: bash  # fails if a command of the pipe fails
      - uses: actions/upload-pages-artifact@56afc609e74202658d3ffba0e8f6dda462b719fa  # v3.0.1
        with:
          path: build/published-site
  site:
    needs: registry
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@d6db90164ac5ed86f2b6aed7e0febac5b3c0c03e  # v4.0.5
