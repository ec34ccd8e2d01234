#!/bin/sh
# Provides Node 24 at build/node24/bin/node: a link to the machine's Node if that is new enough, otherwise conda-forge's
# build if micromamba is installed. Without either it does nothing.
set -eu
[ ! -x build/node24/bin/node ] || exit 0
if [ "$(node -p 'parseInt(process.versions.node, 10) >= 24')" = true ]; then
    mkdir -p build/node24/bin
    ln -sf "$(node -p process.execPath)" build/node24/bin/node
elif command -v micromamba >/dev/null; then
    echo 'installing Node 24 for the tests'
    rm -rf build/node24
    mkdir -p build
    micromamba create --yes --quiet --prefix build/node24 --override-channels --channel conda-forge nodejs=24
fi
