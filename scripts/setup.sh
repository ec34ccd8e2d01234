#!/bin/sh
# Installs the Debian packages that are missing; silent if none is.
#
# Usage: scripts/setup.sh demo|quick|ceph|test-ceph|debian|test|qemu|kvm|files|convert|ansible|ldap|models|package|test-package|iso|test-installer|apt-repository|bench
#
# Root installs directly, other users through sudo. If neither is possible, the script prints the command to run.
set -eu

# To run: QEMU and its image tools; a C compiler with the static C library for the guest and the guard; `ip` for tap
# devices; nftables for address filters and firewalls; xorriso for cloud-init seeds; zstd for backups.
demo='qemu-system-x86 qemu-utils gcc libc6-dev iproute2 nftables xorriso libzstd1 xz-utils zstd'
# For `make test`: independent NBD clients, certificates for the manual's examples, and the sandbox's mounts.
quick="$demo libnbd-bin fio openssl mount"
# To run Ceph in the lab, and guests on it. Its services are neither started nor enabled.
ceph="$demo ceph-mon ceph-mgr ceph-osd ceph-common qemu-block-extra"
# To build the Debian image (file systems, partition table, boot loader) and to log in to its guests.
debian="$demo mmdebstrap debian-archive-keyring e2fsprogs dosfstools mtools fdisk syslinux syslinux-common openssh-client swtpm"
# To index and sign an apt repository.
apt_repository='apt-utils gnupg'
# To test a real fence agent. From Debian 13 on, each agent is a package of its own.
fence=fence-agents
grep -qs '^12' /etc/debian_version || fence='fence-agents-redfish fence-agents-ipmilan'
# For all other tests: an independent NBD server, fincore for the page cache, ping for the lab, pgrep, and Btrfs.
# Prometheus checks the alert rules; its service is neither started nor enabled. Chromium drives the web UI.
test="$quick $debian $ceph ovmf nbdkit util-linux-extra iputils-ping procps btrfs-progs xfsprogs e2fsprogs prometheus chromium"
# Imports are tested with lzop and an sshd of their own; its service is neither started nor enabled.
test="$test lzop openssh-server $apt_repository $fence"
# To test the QEMU driver.
qemu="$demo mount ovmf swtpm nbdkit libnbd-bin dosfstools mtools e2fsprogs util-linux-extra iputils-ping procps"
# To test on machines with KVM, whose drives nbdkit serves.
kvm="$debian nbdkit"
# To read files from backups. libguestfs boots an installed kernel, which a container lacks.
files="$demo guestfish libguestfs-xfs"
ls /boot/vmlinuz-* >/dev/null 2>&1 || files="$files linux-image-cloud-amd64"
# To convert a guest, and to build one that needs it.
convert="$debian $files virt-v2v nbdkit ovmf"
# To test the inventory and the role.
ansible="$debian ansible-core"
# To test the LDAP login: a domain controller and OpenLDAP. Their services are neither started nor enabled.
ldap='samba samba-ad-provision samba-dsdb-modules samba-vfs-modules slapd openssl'
# From Debian 13 on, the domain controller is a package of its own.
grep -qs '^12' /etc/debian_version || ldap="$ldap samba-ad-dc"
# To check the models of protocols.
models='spin gcc libc6-dev'
# To build the Debian package.
package="$demo build-essential debhelper"
# To test the package: its checker, and containers that boot systemd.
test_package="$test $package lintian systemd-container"
# To build the installer, and to boot it: firmware, a TPM, and DHCP and TFTP without a service.
iso="$package mmdebstrap debian-archive-keyring squashfs-tools dosfstools mtools"
test_installer="$iso ovmf swtpm ipxe-qemu dnsmasq-base fdisk e2fsprogs openssh-client"
# To benchmark: the systems that Holdfast is compared with.
bench="$ceph nbdkit fio iperf3 etcd-server restic"

case ${1:-} in
demo) packages=$demo ;;
quick) packages=$quick ;;
ceph) packages=$ceph ;;
# The suite for Ceph imports disks over SSH.
test-ceph) packages="$quick $ceph openssh-server openssh-client" ;;
debian) packages=$debian ;;
test) packages=$test ;;
qemu) packages=$qemu ;;
kvm) packages=$kvm ;;
files) packages=$files ;;
convert) packages=$convert ;;
ansible) packages=$ansible ;;
ldap) packages=$ldap ;;
models) packages=$models ;;
package) packages=$package ;;
test-package) packages=$test_package ;;
iso) packages=$iso ;;
test-installer) packages=$test_installer ;;
apt-repository) packages=$apt_repository ;;
bench) packages=$bench ;;
*)
    echo 'usage: scripts/setup.sh demo|quick|ceph|test-ceph|debian|test|qemu|kvm|files|convert|ansible|ldap|models|package|test-package|iso|test-installer|apt-repository|bench' >&2
    exit 2
    ;;
esac

if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    echo "Holdfast sets itself up on Debian and its relatives only. It needs what Debian calls:" >&2
    echo "    $packages" >&2
    exit 1
fi

missing=
for package in $(printf '%s\n' $packages | awk '!seen[$0]++'); do
    status=$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null || true)
    [ "$status" = installed ] || missing="$missing $package"
done
[ -n "$missing" ] || exit 0
missing=${missing# }

if [ "$(id -u)" = 0 ]; then
    as_root=
elif command -v sudo >/dev/null && sudo -n true 2>/dev/null; then
    as_root='sudo -n'
elif command -v sudo >/dev/null && [ -t 0 ]; then
    as_root=sudo
else
    echo 'Debian packages are missing, and they can be installed by root only. As root, run:' >&2
    echo "    apt-get update && apt-get install -y --no-install-recommends $missing" >&2
    exit 1
fi

echo "installing Debian packages: $missing"
apt="$as_root env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300"
# A package source that is unreachable may be one that is not needed here.
$apt update || echo 'some package lists could not be fetched; continuing with the others' >&2
log=$(mktemp)
policy=/usr/sbin/policy-rc.d
own_policy=
trap 'rm -f "$log"; [ -z "$own_policy" ] || $as_root rm -f $policy' EXIT
trap 'exit 1' HUP INT TERM
case " $missing " in *' prometheus '*) new_prometheus=yes ;; *) new_prometheus= ;; esac
case " $missing " in *' openssh-server '*) new_sshd=yes ;; *) new_sshd= ;; esac
server_units() {
    for unit in /lib/systemd/system/ceph*.target /lib/systemd/system/ceph-crash.service /lib/systemd/system/rbdmap.service \
        /lib/systemd/system/[sn]mbd.service /lib/systemd/system/samba-ad-dc.service /lib/systemd/system/winbind.service \
        /etc/init.d/slapd /lib/systemd/system/slapd.service; do
        [ ! -e "$unit" ] || printf '%s ' "${unit##*/}"
    done
}
units_before=$(server_units)
# Debian starts a service when it installs it, unless this script exits with 101.
if [ ! -e $policy ]; then
    own_policy=yes
    printf '#!/bin/sh\ncase "$*" in *prometheus* | *ceph* | *rbdmap* | *ssh* | *samba* | *mbd* | *winbind* | *slapd*) exit 101 ;; esac\n' | $as_root tee $policy >/dev/null
    $as_root chmod 755 $policy
fi
if ! $apt install -y --no-install-recommends $missing >"$log" 2>&1; then
    cat "$log" >&2
    exit 1
fi
[ -z "$new_prometheus" ] || $as_root /usr/sbin/update-rc.d prometheus disable
[ -z "$new_sshd" ] || $as_root /usr/sbin/update-rc.d ssh disable
command -v systemctl >/dev/null || exit 0
[ -z "$new_sshd" ] || $as_root systemctl --quiet disable ssh.socket
for unit in $(server_units); do
    case " $units_before" in *" $unit "*) ;; *) $as_root systemctl --quiet disable "$unit" ;; esac
done
