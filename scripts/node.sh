#!/bin/sh
# Runs a Node that can load TypeScript: Node 24 if node24.sh has provided it, otherwise the machine's with a loader.
# The same holds for the programs that it starts.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
if [ -x "$root/build/node24/bin/node" ]; then
    PATH=$root/build/node24/bin:$PATH
else
    export NODE_OPTIONS="--require \"$root/scripts/typescript/register.cjs\" ${NODE_OPTIONS:-}"
fi
exec node "$@"
