#!/bin/bash
# image.sh IMAGE SCRATCH: runs a cluster from the image's files, read-only and unprivileged, with only
# loopback. Needs root. Exits with 77 if the machine refuses namespaces.
set -eu
if [ $$ != 1 ]; then
    isolated=(unshare --net --mount --pid --fork --kill-child --mount-proc)
    "${isolated[@]}" chroot --userspec=10001:10001 / true || exit 77
    exec "${isolated[@]}" bash "$0" "$@"
fi
tests=$(dirname "$(realpath "$0")")
mkdir -p "$2/layout"
tar -xf "$1" -C "$2/layout"
cd "$2"
# An independent reader checks the format and the digests.
umoci unpack --image layout:latest bundle
user=$(jq -r '.process.user | "\(.uid):\(.gid)"' bundle/config.json)
mapfile -t variables < <(jq -r '.process.env[]' bundle/config.json)
mapfile -t entrypoint < <(jq -r '.process.args[]' bundle/config.json)

root=$PWD/bundle/rootfs
umask 022
ip link set lo up
mount --bind -o ro "$root" "$root"
for volume in etc var/lib; do
    cp -a "$root/$volume/tributary" "${volume%/*}"
    mount --bind "${volume%/*}" "$root/$volume/tributary"
done
echo '127.0.0.1 localhost' >hosts
mount --bind hosts "$root/etc/hosts"
mount -t proc proc "$root/proc"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
mkdir -m 1777 "$root/dev/shm"
for device in null urandom; do
    touch "$root/dev/$device"
    mount --bind /dev/$device "$root/dev/$device"
done
inside() {
    setpriv --no-new-privs env -i "${variables[@]}" "$(command -v chroot)" --userspec="$user" "$root" "$@"
}

cat "$tests/cluster.sh" - >var/test.sh <<'END'
[ "$(id -u)" = 10001 ]
grep '^CapEff:.0*$' /proc/self/status
touch /tmp/file 2>&1 | grep Read-only
grep -q 'BEGIN CERTIFICATE' /etc/ssl/certs/ca-certificates.crt
nice tributary-verify --help >/dev/null
work=$(mktemp -d)
cd "$work"
trap '[ $? = 0 ] || tail -n 50 log' EXIT
spawn() { "$@" >>log 2>&1 & echo $! >>pids; }
join_alpha() {
    tributary deploy join bundle.json
    for role in $1; do
        spawn env STATE_DIRECTORY=/var/lib/tributary tributary run $role --config /etc/tributary/$role.toml
    done
}
found
pay first 1.00
pay first 1.00
pay second 2.00
tributary database compact
for step in create checkpoint verify; do backup $step store; done
eventually tributary --observer books
tar -c alpha.json | tributary-with-files backup new-key piped.key | tar -t | grep piped.key
kill $(cat pids)
for pid in $(cat pids); do wait $pid; done
END
inside "${entrypoint[@]}" >/dev/null
inside sh -eux /var/lib/tributary/test.sh
