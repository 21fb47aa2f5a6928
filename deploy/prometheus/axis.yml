# Prometheus alert rules for the axis. The built-in alerts (`axis alert`) report individual problems
# with a next step. These rules monitor the installation from outside, so they also fire when the
# axis itself is down.
groups:
  - name: axis
    rules:
      - alert: AxisAway
        expr: up{job="axis"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Cannot scrape metrics from {{ $labels.instance }}"
          action: "Check the machine and start `axis serve` or `axis metrics`. Then run `axis doctor`."
      - alert: AxisDatabaseAway
        expr: max(axis_database_up) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The database is unavailable, so no packages can be accepted"
          action: "Run `axis doctor --only database`."
      - alert: AxisBrokerAway
        expr: max(axis_broker_up) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "RabbitMQ is unavailable or is blocking publishers, so senders are asked to retry later"
          action: "Run `axis doctor --only broker --only broker-alarms`."
      - alert: AxisNoRelay
        expr: min(max by (queue) (axis_queue_consumers{queue=~"axis\\.intake(\\.express)?"})) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No relay is validating submitted packages"
          action: "Start `axis relay`, then run `axis doctor --only consumers`."
      - alert: AxisIntakePilesUp
        expr: sum(max by (queue) (axis_queue_messages{queue=~"axis\\.intake.*"})) > 50000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} packages are waiting for validation"
          action: "Start more relays with `axis relay --workers N`."
      - alert: AxisNoticesParked
        expr: max by (queue) (axis_queue_messages{queue=~"axis\\.(parked|unrouted)"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} messages are stuck in the queue {{ $labels.queue }}"
          action: "Run `axis doctor --only parked`."
      - alert: AxisDeliveriesParked
        expr: sum(max by (reason) (axis_deliveries_parked)) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} deliveries are parked and need an operator's attention"
          action: "Run `axis stuck` to list them."
      - alert: AxisNotaryBehind
        expr: max(axis_ledger_unsigned_seconds) > 120
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Ledger entries have been waiting {{ $value | humanizeDuration }} to be signed"
          action: "Run `axis doctor --only notary`."
      - alert: AxisDiskFull
        expr: min by (instance, place) (axis_disk_free_bytes) < 5e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value | humanize1024 }}B of disk space is left for {{ $labels.place }} on {{ $labels.instance }}"
          action: "Run `axis doctor --only disk`."
      - alert: AxisDiskFullSoon
        expr: >-
          predict_linear(axis_disk_free_bytes[6h], 4 * 24 * 3600) < 0
          and on (instance, place) min by (instance, place) (axis_disk_free_bytes) < 100e9
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk for {{ $labels.place }} on {{ $labels.instance }} is expected to fill up within four days"
          action: "Add disk space, or shorten the retention periods in [retention]."
      - alert: AxisCheckWrong
        expr: max by (check) (axis_check_verdict) >= 4
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The `axis doctor` check {{ $labels.check }} is failing"
          action: "Run `axis doctor --only {{ $labels.check }}`."
      - alert: AxisChecksNotMade
        expr: max(axis_check_age_seconds) > 900 or absent(axis_check_age_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The scheduler is not running the health checks, so no alerts are being sent"
          action: "Start `axis clock`, then run `axis doctor --only clock`."
      - alert: AxisAlertsNotSent
        expr: max(axis_alert_messages_waiting) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} alert notifications could not be sent"
          action: "Run `axis alert list --messages`."
      - alert: AxisProcessDies
        expr: sum by (process) (increase(axis_process_starts_total[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.process }} started {{ $value }} times within 15 minutes"
          action: "Check the process's error output, then run `axis doctor`."
      - alert: AxisRefusesMuch
        expr: >-
          sum(rate(axis_packages_total{verdict="refused"}[15m]))
          / sum(rate(axis_packages_total[15m])) > 0.2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of packages are being refused"
          action: "Check which error code is increasing in axis_refusals_total. A CRL may be out of date."
      - alert: AxisSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(axis_batch_seconds_bucket[5m]))) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The relay takes {{ $value | humanizeDuration }} to process a batch (99th percentile)"
          action: "Check the load on the relay, the database and RabbitMQ."
      - alert: AxisDoorsFail
        expr: >-
          sum(rate(axis_http_requests_total{status="5xx"}[5m]))
          / sum(rate(axis_http_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of HTTP requests are failing with a server error"
          action: "Run `axis doctor`, and look for the failed requests in the gateway's log."
      - alert: AxisDatabaseConnections
        expr: max(axis_database_connections) / max(axis_database_connections_most) > 0.85
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the available database connections are in use"
          action: "Run `axis doctor --only database`."
