# Makes and tests the files of a release, and attaches them to a draft. A maintainer signs and publishes the draft
# (docs/internals/releasing.md). A run that is started by hand is a trial: it leaves the files as an artifact.
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  variables:
    runs-on: ubuntu-24.04
    steps:
      - name: Check the variables of the repository (docs/internals/releasing.md)
        run: test "$REGISTRY_HOST" && test "$DEBEMAIL" && [[ $DEBEMAIL != *"'"* ]]
        env:
          REGISTRY_HOST: ${{ vars.REGISTRY_HOST }}
          DEBEMAIL: ${{ vars.DEBEMAIL }}
  test:
    uses: ./.github/workflows/in-debian.yml
    with:
      command: .ci/run
  files:
    uses: ./.github/workflows/in-debian.yml
    with:
      command: ./dev test -L release  # runs `make release` first
  # The tests run many programs from npm and conda-forge. So the published files come from a job that runs nothing but
  # the toolchain and the build, and that starts when the tests can no longer replace its artifact.
  build:
    needs: [variables, test, files]
    uses: ./.github/workflows/in-debian.yml
    with:
      command: DEBEMAIL='${{ vars.DEBEMAIL }}' REGISTRY_HOST='${{ vars.REGISTRY_HOST }}' make release
      artifact: dist
  draft:
    needs: build
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0  # v5.0.0
        with:
          name: dist
          path: dist
      - name: Check that the tag names the version in include/quorate/version.h
        run: ls "dist/quorate-${GITHUB_REF_NAME#v}.spdx.json"
      - run: >-
          gh release create "$GITHUB_REF_NAME" dist/* --draft --prerelease --verify-tag
          --notes "This release is NOT signed yet. CHANGELOG.md lists the changes."
        env:
          GH_TOKEN: ${{ github.token }}
