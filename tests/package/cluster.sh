# Functions for a cluster of three machines on loopback. Alpha's files are in the usual places, and
# those of the others in the current folder.
# shellcheck shell=sh
ROLES="shard-node hf-aggregator router relay"

# eventually COMMAND...
eventually() {
    deadline=$(($(date +%s) + 60))
    until "$@"; do
        [ "$(date +%s)" -lt $deadline ] || return 1
        sleep 0.3
    done
}

start_peers() {
    for machine in bravo charlie; do
        for role in $ROLES; do
            spawn env STATE_DIRECTORY="$PWD/data/$machine" \
                tributary run "$role" --config "$PWD/$machine/$role.toml"
        done
    done
}

# The caller defines `spawn COMMAND...`, and `join_alpha ROLES`, which also starts those roles.
found() {
    tributary deploy init alpha --address localhost --chains 1
    tributary --cluster bravo deploy init bravo --address localhost --chains 1 --port 7011
    tributary --cluster charlie deploy init charlie --address localhost --chains 1 --port 7021
    tributary deploy create alpha.json bravo.json charlie.json --currency GBP --institution shop
    for machine in bravo charlie; do
        mkdir -p data/$machine
        tributary --cluster $machine deploy join bundle.json --data "$PWD/data/$machine"
    done
    join_alpha "$ROLES"
    start_peers
    tributary status --wait 60
    tributary rules upgrade
    tributary deploy init alpha --address localhost --join
    tributary deploy admit alpha.json --roles gateway,observer
    join_alpha "gateway observer"
    tributary customers open ann --currency GBP
    tributary api-keys create shop --scopes admin >api.key
    tributary certificates issue auditor backup --out auditor
    tributary backup new-key backup.key
}

# pay KEY BALANCE: issues 1.00 to ann, who must then have this balance.
pay() {
    eventually busybox wget -qO- http://127.0.0.1:8080/v1/payments \
        --header "Authorization: Bearer $(cat api.key)" --header "Idempotency-Key: $1" \
        --header 'Content-Type: application/json' \
        --post-data '{"kind":"issue","payee":"ann","amount":"100","currency":"GBP"}'
    eventually has_balance "$2"
    tributary books
}

has_balance() { tributary customers show ann | grep -F "balance $1 GBP"; }
backup() { tributary --cluster auditor backup "$@" --key-file backup.key; }
