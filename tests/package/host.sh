# Bash functions for hosts with a real systemd. They need root. A host is the folder $HOSTS/NAME.
# shellcheck shell=bash

# base CACHE: sets BASE to a minimal Debian of this machine's release, which is built once.
base() {
    local packages=systemd,systemd-sysv,dbus,sudo,procps,curl,iproute2,jq,busybox
    local sources=/etc/apt/sources.list.d/debian.sources release
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    BASE=$1/$release-$(cksum <<<$packages | cut -d' ' -f1).tar
    [ ! -f "$BASE" ] || return 0
    [ -f $sources ] || sources=/etc/apt/sources.list
    mkdir -p "$1" &&
        mmdebstrap --variant=minbase --format=tar --include=$packages "$release" "$BASE.$$" $sources &&
        mv "$BASE.$$" "$BASE"
}

# boot NAME [NSPAWN OPTIONS]: a new host starts from BASE. Without options it has only loopback.
boot() {
    local root=$HOSTS/$1 options=("${@:2}") deadline tree own
    [ $# -gt 1 ] || options=(--private-network)
    [ -d "$root" ] || { mkdir -p "$root" && tar --numeric-owner -xf "$BASE" -C "$root"; } || return
    echo "$1" >"$root/etc/hostname"
    (
        : >"$root.cgroups"
        # Without an outer systemd, nspawn needs cgroups from us. They lie below the caller's.
        if [ ! -d /run/systemd/system ]; then
            options+=(--keep-unit)
            for tree in systemd:name=systemd unified: .:; do
                own=/sys/fs/cgroup/${tree%:*}$(sed -n "s/^[0-9]*:${tree#*:}://p" /proc/self/cgroup)
                [ -f "$own/cgroup.procs" ] || continue
                own+=/tributary-$1-$BASHPID
                mkdir "$own" && echo "$own" >>"$root.cgroups" || exit
                echo $BASHPID >"$own/cgroup.procs" || exit
            done
        fi
        exec systemd-nspawn -b -D "$root" -M "$1" --register=no --link-journal=no \
            --resolv-conf=off --console=passive "${options[@]}"
    ) >"$root.log" 2>&1 &
    echo $! >"$root.pid"
    deadline=$((SECONDS + 60))
    until [[ $(on "$1" systemctl is-system-running 2>&1) =~ ^(running|degraded)$ ]]; do
        if ! is_up "$1" || ((SECONDS > deadline)); then
            echo "$1 did not boot: $(tail -3 "$root.log" | tr '\n' ' ')" >&2
            return 1
        fi
        sleep 0.2
    done
}

is_up() { grep -qs '^State:.[^Z]' "/proc/$(cat "$HOSTS/$1.pid")/status"; }
init_of() { pgrep --parent "$(cat "$HOSTS/$1.pid")" --exact systemd; }

# on NAME COMMAND...
on() {
    local init
    init=$(init_of "$1") || { echo "$1 is down" >&2 && return 1; }
    nsenter -t "$init" -m -u -i -n -p env -i -C /root PATH=/usr/sbin:/usr/bin HOME=/root "${@:2}"
}

# halt NAME is orderly, and crash NAME is not. Both keep the host's files.
crash() { halt "$1" KILL; }
halt() {
    local init deadline=$((SECONDS + 120))
    if init=$(init_of "$1"); then kill -s "${2:-RTMIN+4}" "$init"; fi
    while is_up "$1"; do
        ((SECONDS < deadline)) || { echo "$1 did not stop" >&2 && return 1; }
        sleep 0.1
    done
    rm "$HOSTS/$1.pid"
    xargs -d '\n' -I@ find @ -depth -type d -delete <"$HOSTS/$1.cgroups"
}
