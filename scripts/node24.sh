#!/bin/sh
# Provides Node 24 at build/node24/bin/node, on which most unit tests run: a link to the machine's Node if that is new
# enough, otherwise conda-forge's build.
set -eu
mkdir -p build/node24/bin
if [ "$(node -p 'parseInt(process.versions.node, 10) >= 24')" = true ]; then
    ln -sf "$(command -v node)" build/node24/bin/node
elif command -v micromamba >/dev/null; then
    echo 'installing Node 24 for the tests'
    rm -rf build/node24
    micromamba create --yes --quiet --prefix build/node24 --override-channels --channel conda-forge nodejs=24
else
    echo 'The tests need Node 24. Install it as `node`, or install micromamba, which can fetch it:' >&2
    echo '    https://mamba.readthedocs.io' >&2
    exit 1
fi
