# The rotation, which commits its passes to the branch. The gate runs beside it, so that no release finds it broken.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: write
concurrency: nightly
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        tier: [rotation, release-check]
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false # only the step that pushes gets the token
      - run: git config --global --add safe.directory "$PWD"
      # For the package's Node, MinIO, OpenTofu and Terraform. A fresh root does not see it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: make ${{ matrix.tier }} MINUTES=240
        timeout-minutes: 340
      - name: Record the passes
        if: always() && matrix.tier == 'rotation'
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          ! git diff --quiet test/last-passes.txt || exit 0
          git config user.name 'github-actions[bot]'
          git config user.email 'github-actions[bot]@users.noreply.github.com'
          git config credential.helper '!f() { echo username=x-access-token; echo "password=$GH_TOKEN"; }; f'
          git commit --message 'Record the passes of the rotation' test/last-passes.txt
          git pull --rebase --autostash
          git push
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.tier }}
          path: |
            build/release-check
            build/rotation
            build/explored
            build/mixed
