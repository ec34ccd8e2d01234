#!/bin/bash
# Adds a package to a signed apt repository, which any web server can serve. Run it as `make apt-repository`.
#
# Earlier versions stay in the repository, so that a host can be rolled back. A run that fails changes nothing.
#
# Usage: packaging/apt-repository.sh GPG-KEY FOLDER PACKAGE
set -euo pipefail
umask 022
key=$1 folder=$2 package=$3

fail() {
    echo "packaging/apt-repository.sh: $*" >&2
    exit 1
}

[ -n "$key" ] || fail 'give the key that signs the repository as KEY=ADDRESS; `gpg --list-secret-keys` lists yours'
keys=$(gpg --batch --with-colons --list-secret-keys -- "$key" 2>/dev/null | grep -c ^sec) || fail "gpg has no secret key $key"
[ "$keys" = 1 ] || fail "gpg has $keys secret keys for $key; give a fingerprint"
file=pool/$(dpkg-deb --show --showformat '${Package}_${Version}_${Architecture}.deb' "$package")

mkdir -p "$folder/pool"
exec 9<"$folder"
flock 9
# A host that has a version never downloads it again.
[ ! -e "$folder/$file" ] || cmp -s "$package" "$folder/$file" ||
    fail "$folder/$file exists and differs; commit first, or build the package with another DEB_VERSION"

draft=$(mktemp -d "$folder/.draft.XXXXXX")
trap 'rm -rf "$draft"' EXIT
cp -al "$folder/pool" "$draft"
[ -e "$draft/$file" ] || install -m 644 "$package" "$draft/$file"
(cd "$draft" && apt-ftparchive packages pool >Packages)
release=$(apt-ftparchive -o APT::FTPArchive::Release::Origin=Holdfast -o APT::FTPArchive::Release::Label=Holdfast release "$draft")
gpg --local-user "$key" --digest-algo SHA512 --clearsign --output "$draft/InRelease" 9<&- <<<"$release"
gpg --armor --export -- "$key" >"$draft/holdfast.asc"

# Each file is in place before the one that names it.
[ -e "$folder/$file" ] || mv "$draft/$file" "$folder/$file"
mv "$draft"/{holdfast.asc,Packages,InRelease} "$folder"
echo "apt-repository: $folder has $file"
