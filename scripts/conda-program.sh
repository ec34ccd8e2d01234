#!/bin/sh
# Provides a program that Debian lacks at build/PROGRAM/bin/PROGRAM: a link to the machine's, or else conda-forge's.
#
# Usage: scripts/conda-program.sh PROGRAM PACKAGE
set -eu
program=$1
folder=build/$program
[ ! -x "$folder/bin/$program" ] || exit 0
if command -v "$program" >/dev/null; then
    mkdir -p "$folder/bin"
    ln -sf "$(command -v "$program")" "$folder/bin/$program"
elif command -v micromamba >/dev/null; then
    echo "installing $2"
    rm -rf "$folder"
    mkdir -p build
    micromamba create --yes --quiet --prefix "$folder" --override-channels --channel conda-forge "$2"
else
    echo "This needs $2. Put \`$program\` or \`micromamba\` on the PATH." >&2
    exit 1
fi
