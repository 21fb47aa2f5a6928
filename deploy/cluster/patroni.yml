# Patroni 4 on the machine 10.0.0.11. Install as /etc/patroni/patroni.yml, readable only by postgres.
# On each other machine, change the name and the three addresses that are marked.
scope: axis
name: axis1  # this machine

restapi:
  listen: 10.0.0.11:8008  # this machine
  connect_address: 10.0.0.11:8008  # this machine
  # The API can trigger a failover, so it accepts only the certificates of the cluster.
  certfile: /etc/patroni/tls/node.pem
  keyfile: /etc/patroni/tls/node.key
  cafile: /etc/patroni/tls/ca.pem
  verify_client: required

ctl:
  certfile: /etc/patroni/tls/node.pem
  keyfile: /etc/patroni/tls/node.key
  cacert: /etc/patroni/tls/ca.pem

etcd3:
  hosts: [10.0.0.11:2379, 10.0.0.12:2379, 10.0.0.13:2379]
  protocol: https
  cert: /etc/patroni/tls/node.pem
  key: /etc/patroni/tls/node.key
  cacert: /etc/patroni/tls/ca.pem

bootstrap:
  initdb: [data-checksums, encoding: UTF8, locale: C.UTF-8]
  # These apply to the whole cluster. After the first start, change them with patronictl edit-config.
  dcs:
    # Each commit waits for either standby. Without these two, a failover loses commits.
    synchronous_mode: quorum
    synchronous_mode_strict: true
    # A failover begins after 20 seconds, which is the shortest time that Patroni allows.
    ttl: 20
    loop_wait: 2
    retry_timeout: 5
    primary_start_timeout: 0
    # The primary continues while etcd is down, provided that it reaches both standbys.
    failsafe_mode: true
    # Every server keeps the WAL that the backup server has not received yet.
    slots:
      axis_backup: {type: physical}
    postgresql:
      use_pg_rewind: true
      parameters:
        # Each process of the axis opens several connections.
        max_connections: 300
        # A standby can catch up after a night's outage.
        wal_keep_size: 8GB
        # A dead backup server must not fill the disks. After a longer outage, take a new base backup.
        max_slot_wal_keep_size: 32GB
        wal_receiver_status_interval: 1
        wal_receiver_timeout: 5000
        wal_sender_timeout: 5000

postgresql:
  listen: 0.0.0.0:5432
  connect_address: 10.0.0.11:5432  # this machine
  data_dir: /var/lib/postgresql/15/axis
  bin_dir: /usr/lib/postgresql/15/bin
  pgpass: /var/lib/postgresql/patroni.pgpass
  authentication:
    superuser: {username: postgres, password: MAT-KHAU}
    replication: {username: replicator, password: MAT-KHAU}
  pg_hba:
    - local all postgres peer
    - host all,replication all 127.0.0.1/32 scram-sha-256
    - host all,replication all 10.0.0.0/24 scram-sha-256
  parameters:
    unix_socket_directories: /var/run/postgresql

# The watchdog resets a machine whose Patroni hangs while it is the primary.
watchdog:
  mode: automatic
