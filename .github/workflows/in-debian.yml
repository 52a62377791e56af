# Runs a command of the project in Debian 12. The other workflows call this one.
name: Run in Debian
on:
  workflow_call:
    inputs:
      command:
        required: true
        type: string
      artifact:
        description: A folder to upload after the command has succeeded
        type: string
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # The tests create namespaces, mount small disks, trace processes, and keep files in /dev/shm.
      options: --privileged --init --shm-size=8g
    env:
      LANG: C.UTF-8
    steps:
      - name: Install Git and Make
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git make
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09  # v5.1.0
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462  # v2.0.7
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: scripts/toolchain
      - run: make setup
      - run: ${{ inputs.command }}
      - if: inputs.artifact
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02  # v4.6.2
        with:
          name: ${{ inputs.artifact }}
          path: ${{ inputs.artifact }}
          if-no-files-found: error
