#!/bin/sh
# Fails if `npm ci` would refuse the lock file. It runs on a copy, so that npm cannot change node_modules while
# tests use it.
set -eu
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp package.json package-lock.json .npmrc "$copy"
cd "$copy"
npm ci --dry-run --loglevel=error >/dev/null
