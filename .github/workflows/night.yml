name: Night
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # GitHub ends a job after six hours, which is too short for all steps. So one job tests the files of a release,
        # and each other job runs every fourth of the remaining steps. These are options of ctest.
        steps:
          - -L release
          - -LE release -I 1,,4
          - -LE release -I 2,,4
          - -LE release -I 3,,4
          - -LE release -I 4,,4
    uses: ./.github/workflows/in-debian.yml
    with:
      command: ./dev test -L night ${{ matrix.steps }}
