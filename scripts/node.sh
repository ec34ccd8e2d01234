#!/bin/sh
# Runs the machine's Node so that it can load TypeScript, as can the programs that it starts.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
export NODE_OPTIONS="--require \"$root/scripts/typescript/register.cjs\" ${NODE_OPTIONS:-}"
exec node "$@"
