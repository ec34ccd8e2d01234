#!/bin/sh
# Fails if `npm ci` would refuse the lock file. It runs on a copy, because npm 9, which Debian 13 has, empties
# node_modules even in a dry run.
set -eu
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp package.json package-lock.json .npmrc "$copy"
cd "$copy"
npm ci --dry-run --loglevel=error >/dev/null
