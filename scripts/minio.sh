#!/bin/sh
# Provides the S3 server MinIO at build/minio/bin/minio: a link to the machine's, or else conda-forge's. Debian has none.
set -eu
[ ! -x build/minio/bin/minio ] || exit 0
if command -v minio >/dev/null; then
    mkdir -p build/minio/bin
    ln -sf "$(command -v minio)" build/minio/bin/minio
elif command -v micromamba >/dev/null; then
    echo 'installing MinIO'
    rm -rf build/minio
    mkdir -p build
    micromamba create --yes --quiet --prefix build/minio --override-channels --channel conda-forge minio-server
else
    echo 'This needs MinIO. Put `minio` or `micromamba` on the PATH.' >&2
    exit 1
fi
