#!/bin/sh
# Provisions the domain corp.test (CORP) in the folder $1, which has the certificates. $2 is the Administrator's password.
# The domain controller serves only LDAP, on loopback, and writes nothing outside the folder.
set -eu
mkdir -p "$1/etc" "$1/run"
: >"$1/etc/smb.conf"
samba-tool domain provision -s "$1/etc/smb.conf" --targetdir="$1" --realm=CORP.TEST --domain=CORP --host-name=dc1 \
    --host-ip=127.0.0.1 --server-role=dc --dns-backend=NONE --adminpass="$2" \
    --option='interfaces=127.0.0.1' --option='bind interfaces only=yes' \
    --option='vfs objects=dfs_samba4 acl_xattr xattr_tdb' --option="log file=$1/log" \
    --option="pid directory=$1/run" --option="ncalrpc dir=$1/run/ncalrpc" --option="winbindd socket directory=$1/run/winbindd" \
    --option="tls cafile=$1/ca.crt" --option="tls certfile=$1/server.crt" --option="tls keyfile=$1/server.key"
sed -i '/server services/d; /^\[global\]/a server services = ldap' "$1/etc/smb.conf"
