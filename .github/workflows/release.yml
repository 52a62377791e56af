# Makes and tests the files of a release, and attaches them to a draft. A maintainer signs and publishes the draft
# (docs/internals/releasing.md).
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/in-debian.yml
    with:
      command: .ci/run
  files:
    uses: ./.github/workflows/in-debian.yml
    with:
      command: ./dev test -L release  # runs `make release` first
      micromamba: true
      artifact: dist
  draft:
    needs: [test, files]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - name: Check that the tag names the version in include/quorate/version.h
        run: ls "dist/quorate-${GITHUB_REF_NAME#v}.spdx.json"
      - run: >-
          gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag
          --notes "This release is NOT signed yet. CHANGELOG.md lists the changes."
        env:
          GH_TOKEN: ${{ github.token }}
