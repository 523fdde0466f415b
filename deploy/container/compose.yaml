# The processes of one machine. Every institution runs this on its own machine.
name: tributary

x-process: &process
  image: localhost/tributary
  pull_policy: never
  # Peers learn from "port unreachable" that a process has ended, and routers listen at the
  # topology's addresses.
  network_mode: host
  restart: unless-stopped
  # An orderly stop hands leadership over and writes a checkpoint.
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment: {STATE_DIRECTORY: /var/lib/tributary, TMPDIR: /var/lib/tributary}
  ulimits: {nofile: 65536}
  volumes:
    - configuration:/etc/tributary:ro
    - data:/var/lib/tributary

services:
  shard-node:
    <<: *process
    build: {context: ., dockerfile: Containerfile}
    command: run shard-node --config /etc/tributary/shard-node.toml
  hf-aggregator:
    <<: *process
    command: run hf-aggregator --config /etc/tributary/hf-aggregator.toml
  router:
    <<: *process
    command: run router --config /etc/tributary/router.toml
  relay:
    <<: *process
    command: run relay --config /etc/tributary/relay.toml
  # Starts only by name: `docker compose up --detach gateway`.
  gateway:
    <<: *process
    profiles: [gateway]
    command: run gateway --config /etc/tributary/gateway.toml

  # For `docker compose run --rm cli status`. Requests and bundles are in this directory.
  cli: &cli
    image: localhost/tributary
    pull_policy: never
    profiles: [commands]
    network_mode: host
    user: root
    # A file outside of the volumes, such as a backup, would vanish with the container.
    read_only: true
    environment: {TMPDIR: /var/lib/tributary}
    working_dir: /exchange
    volumes:
      - configuration:/etc/tributary
      - data:/var/lib/tributary
      - .:/exchange
      - /srv/backup:/srv/backup

  # The continuous backup. Starts only by name: `docker compose up --detach backup`.
  backup:
    <<: *cli
    profiles: [backup]
    restart: unless-stopped
    command: --cluster auditor backup create /srv/backup --key-file backup.key --follow
    # As under systemd, it needs none of the machine's keys.
    volumes:
      - data:/var/lib/tributary
      - .:/exchange
      - /srv/backup:/srv/backup

volumes:
  configuration:
  data:
