#!/bin/bash
# systemd.sh DEB SCRATCH CACHE: runs the package's units under a real systemd, on a host with only
# loopback. Needs root. Exits with 77 if the machine cannot build or boot a bare Debian.
set -eu
tests=$(dirname "$(realpath "$0")")
. "$tests/cluster.sh"
UNITS=(tributary@{shard-node,hf-aggregator,router,relay,gateway,observer}.service tributary-backup.service)

spawn() { systemd-run --quiet "$@"; }
join_alpha() { tributary deploy join bundle.json --start; }
show() { systemctl show --value --property "$@" | grep .; }
# all PROPERTY VALUE UNIT...
all() { [ "$(show "$1" "${@:3}" | sort -u)" = "$2" ]; }

installs() {
    dpkg -i tributary.deb
    systemd-analyze verify --man=no "${UNITS[@]}"
    found
    install -d -o tributary -g tributary -m 700 /etc/tributary-backup /srv/backup
    cp -r auditor backup.key /etc/tributary-backup
    chown -R tributary:tributary /etc/tributary-backup
    systemctl enable --now tributary-backup
    pay first 1.00
    eventually backup verify /srv/backup
    all ActiveState active "${UNITS[@]}"
    [ "$(show MainPID "${UNITS[@]}" | xargs ps -o user:20= | sort -u)" = tributary ]
}

reloads_and_upgrades_without_a_restart() {
    before=$(show MainPID "${UNITS[@]}")
    systemctl reload 'tributary@*'
    dpkg -i tributary.deb
    [ "$(show MainPID "${UNITS[@]}")" = "$before" ]
}

restarts_a_frozen_process() {
    eventually all WatchdogUSec 30s "${UNITS[@]}"
    printf '[Service]\nEnvironment=WATCHDOG_SECONDS=3\n' |
        install -D -m 644 /dev/stdin /run/systemd/system/tributary@router.service.d/watchdog.conf
    systemctl daemon-reload
    systemctl restart tributary@router
    eventually all WatchdogUSec 3s tributary@router
    all NRestarts 0 "${UNITS[@]}"
    systemctl kill --signal STOP tributary@router
    eventually all NRestarts 1 tributary@router
    eventually journalctl --no-pager --unit tributary@router --grep 'Watchdog timeout'
}

restarts_a_killed_process() {
    systemctl kill --signal KILL tributary@shard-node
    eventually all NRestarts 1 tributary@shard-node
    tributary status --wait 60
}

# Types the first commands of the installed manual's section.
replaces_a_lost_disk() {
    systemctl stop tributary@{shard-node,hf-aggregator}
    rm -r /var/lib/tributary/{shard-node,hf-aggregator}
    tributary status >status.txt && return 1
    grep alpha-shard status.txt
    awk '/^## A lost disk/ {seen = 1} seen && /^```/ {if (code++) exit; next} code' \
        /usr/share/doc/tributary/docs/operate/troubleshooting.md >cure.sh
    bash -ex cure.sh
    tributary status --wait 60
}

starts_at_boot() {
    start_peers
    tributary status --wait 60
    eventually all ActiveState active "${UNITS[@]}"
    pay first 1.00
    pay second 2.00
    eventually backup verify /srv/backup
}

if [ "$1" = --inside ]; then
    trap '[ $? = 0 ] || journalctl --no-pager --lines 60' EXIT
    set -x
    for step in "${@:2}"; do $step; done
    exit
fi
HOSTS=$(realpath -m "$2")
. "$tests/host.sh"
trap '[ ! -f "$HOSTS/alpha.pid" ] || crash alpha' EXIT
base "$3" && boot alpha || exit 77
echo '127.0.0.1 localhost alpha' >"$HOSTS/alpha/etc/hosts"
cp "$1" "$HOSTS/alpha/root/tributary.deb"
cp "$tests"/{cluster,systemd}.sh "$HOSTS/alpha/root"
on alpha bash systemd.sh --inside installs reloads_and_upgrades_without_a_restart \
    restarts_a_frozen_process restarts_a_killed_process replaces_a_lost_disk
halt alpha
boot alpha
on alpha bash systemd.sh --inside starts_at_boot
