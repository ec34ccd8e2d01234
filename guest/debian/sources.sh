#!/bin/bash
# Writes this machine's Debian sources and apt proxy, for mmdebstrap: FOLDER/sources.list and FOLDER/apt.conf.
# A release other than the machine's is taken from the same mirrors.
#
# Usage: guest/debian/sources.sh RELEASE FOLDER
set -euo pipefail
release=$1
folder=$2
own=$(. /etc/os-release && echo "$VERSION_CODENAME")

# Prints the machine's sources that are Debian's own, as lines of a sources.list.
debian_sources() {
    local keyring=/usr/share/keyrings/debian-archive-keyring.gpg
    apt-get indextargets --format "deb [signed-by=$keyring] \$(REPO_URI) \$(RELEASE) main" \
        'Created-By: Packages' 'Origin: Debian' 'Component: main' "Codename: $1" | sort -u
}

# apt knows the origin of a source only when it has the source's lists.
[ -n "$(debian_sources "$own")" ] || apt-get -qq update || true
for suite in "$own" "$own-updates" "$own-security"; do
    debian_sources "$suite"
done | sed -E "s/ $own(-[a-z]+)? main\$/ $release\1 main/" >"$folder/sources.list"
if [ ! -s "$folder/sources.list" ]; then
    echo "apt has no Debian source for $own; this works on Debian only" >&2
    exit 1
fi
apt-config dump | grep -iE '^Acquire::https?::Proxy' >"$folder/apt.conf" || true
