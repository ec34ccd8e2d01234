# `make test` and the rest of CI on Debian 12 and 13, for each push and pull request.
name: test
on: [push, pull_request]
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        image: [node:26-bookworm, node:26-trixie]
    container:
      image: ${{ matrix.image }}
      # The tests make network namespaces, mounts and loop devices, and leave processes to be reaped.
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # one test builds the last release
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run
