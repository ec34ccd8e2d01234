#!/bin/bash
# Writes this machine's Debian sources and apt proxy, for mmdebstrap: FOLDER/sources.list and FOLDER/apt.conf.
#
# Usage: guest/debian/sources.sh RELEASE FOLDER
set -euo pipefail
release=$1
folder=$2

# Prints the machine's sources that are Debian's own, as lines of a sources.list.
debian_sources() {
    local keyring=/usr/share/keyrings/debian-archive-keyring.gpg
    apt-get indextargets --format "deb [signed-by=$keyring] \$(REPO_URI) \$(RELEASE) main" \
        'Created-By: Packages' 'Origin: Debian' 'Component: main' "Codename: $1" | sort -u
}

# apt knows the origin of a source only when it has the source's lists.
[ -n "$(debian_sources "$release")" ] || apt-get -qq update || true
for suite in "$release" "$release-updates" "$release-security"; do
    debian_sources "$suite"
done >"$folder/sources.list"
if [ ! -s "$folder/sources.list" ]; then
    echo "apt has no Debian source for $release; this works on Debian only" >&2
    exit 1
fi
apt-config dump | grep -iE '^Acquire::https?::Proxy' >"$folder/apt.conf" || true
