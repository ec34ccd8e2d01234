#!/bin/sh
# An update script for hosts that get Holdfast as a file: it upgrades the distribution, and installs /root/holdfast.deb
# if that is there. On each host:
#
#     install -m 700 update.sh /var/lib/holdfast/
set -eu

apt() {
    apt-get --yes -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"
}

apt --error-on=any update
apt --with-new-pkgs upgrade
if [ -e /root/holdfast.deb ]; then
    apt install /root/holdfast.deb
fi
