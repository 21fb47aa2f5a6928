# Runs a complete installation in containers on one machine. Set DATABASE_PASSWORD and
# BROKER_PASSWORD (letters and digits only) in .env in this folder, then run: docker compose up -d
# See docs/operate/containers.md.
name: axis

x-axis: &axis
  image: localhost/axis:latest
  build:
    context: ../..
    dockerfile: deploy/Containerfile
  environment:
    AXIS_CONFIG: /etc/axis/axis.toml
    AXIS_DATABASE_URL: postgresql://axis:${DATABASE_PASSWORD:?}@postgresql:5432/axis
    AXIS_AMQP_URL: amqp://axis:${BROKER_PASSWORD:?}@rabbitmq:5672/axis
    # Connections from a reverse proxy on this machine arrive from the network's gateway address.
    AXIS_GATEWAY_PROXIES: '["${NETWORK_PREFIX:-172.30.40}.1"]'
  volumes:
    - axis:/var/lib/axis
    - ./axis.toml:/etc/axis/axis.toml:ro
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 40s

services:
  postgresql:
    image: docker.io/library/postgres:17-bookworm
    environment:
      POSTGRES_PASSWORD: ${DATABASE_PASSWORD:?}
      POSTGRES_INITDB_ARGS: --data-checksums
    volumes:
      - postgresql:/var/lib/postgresql/data
      - ./postgresql.sql:/docker-entrypoint-initdb.d/axis.sql:ro
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --username=axis, --dbname=axis]
      interval: 5s
      retries: 30
    restart: unless-stopped
    stop_grace_period: 60s

  rabbitmq:
    # Before changing this version, check the supported upgrade paths in docs/operate/rabbitmq.md.
    image: docker.io/library/rabbitmq:4.3-management
    hostname: rabbitmq  # RabbitMQ stores its data under the host name
    environment:
      RABBITMQ_DEFAULT_USER: axis
      RABBITMQ_DEFAULT_PASS: ${BROKER_PASSWORD:?}
      RABBITMQ_DEFAULT_VHOST: axis
    volumes:
      - rabbitmq:/var/lib/rabbitmq
      - ./rabbitmq.conf:/etc/rabbitmq/conf.d/20-axis.conf:ro
    healthcheck:
      test: [CMD, rabbitmq-diagnostics, --quiet, check_port_connectivity]
      interval: 10s
      retries: 30
    restart: unless-stopped
    stop_grace_period: 60s

  axis:
    <<: *axis
    init: true
    entrypoint: [/bin/sh, -c]
    command: ["axis init --wait 300 && exec axis serve"]
    depends_on:
      postgresql: {condition: service_healthy}
      rabbitmq: {condition: service_healthy}
    # The gateway port is published for a reverse proxy on this machine. See ../nginx/axis.conf.
    ports:
      - 127.0.0.1:${GATEWAY_PORT:-8040}:8040
      - 127.0.0.1:${METRICS_PORT:-8049}:8049
    healthcheck:
      test:
        - CMD
        - /opt/axis/bin/python
        - -c
        - import urllib.request; urllib.request.urlopen("http://127.0.0.1:8040/ready", timeout=5)
      interval: 10s
      start_period: 60s

networks:
  default:
    ipam:
      config:
        - subnet: ${NETWORK_PREFIX:-172.30.40}.0/24
          gateway: ${NETWORK_PREFIX:-172.30.40}.1

volumes:
  axis:
  postgresql:
  rabbitmq:
