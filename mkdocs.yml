# The documentation as a site: ./run docs builds it into var/site; a broken link fails the build.
site_name: axis
docs_dir: docs
site_dir: var/site
use_directory_urls: false
hooks: [docs/.site.py]
theme:
  name: material
  language: en
  font: false  # nothing is fetched from the network
  features: [navigation.tabs, navigation.indexes, navigation.top, content.code.copy, toc.follow]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Light mode}
plugins:
  - search: {lang: [vi, en]}
markdown_extensions:
  - tables
  - sane_lists
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}  # as on GitHub
  - pymdownx.highlight
  - pymdownx.superfences
exclude_docs: |
  .site.py
validation:
  nav: {omitted_files: warn, not_found: warn, absolute_links: warn}
  links: {not_found: warn, anchors: warn, absolute_links: warn, unrecognized_links: warn}
nav:
  - Overview:
      - project/readme.md
      - concepts.md
      - showcase.md
      - tutorial.md
  - Clerk:
      - start/clerk.md
      - clerk/mailbox.md
      - clerk/folders.md
      - clerk/backup.md
  - Administrator:
      - start/administrator.md
      - operate/install.md
      - console.md
      - operate/find.md
      - operate/province.md
      - operate/peer-check.md
      - operate/onboard.md
      - integrate/agent.md
      - integrate/windows.md
      - directory.md
      - operate/access.md
      - operate/keys.md
      - operate/doctor.md
      - operate/alerts.md
      - operate/reports.md
      - operate/routine.md
      - operate/backup.md
      - operate/disaster.md
      - operate/recovery.md
      - operate/upgrade.md
      - operate/development-versions.md
      - operate/proxy.md
  - Vendor:
      - start/vendor.md
      - integrate/vxp.md
      - integrate/agent-vxp.md
      - integrate/clients.md
      - project/python.md
      - project/java.md
      - project/javascript.md
      - project/php.md
      - project/dotnet.md
      - project/examples.md
      - integrate/rest.md
      - integrate/amqp.md
      - integrate/webhook.md
      - integrate/portal.md
      - integrate/ready.md
  - Auditor:
      - start/auditor.md
      - audit.md
  - National operator:
      - start/operator.md
      - operate/capacity.md
      - operate/cluster.md
      - operate/storage.md
      - operate/from-source.md
      - operate/containers.md
      - operate/metrics.md
      - operate/rabbitmq.md
      - integrate/peer.md
      - integrate/message-type.md
  - Reference:
      - Documents:
          - reference/glossary.md
          - reference/delivery.md
          - states.md
          - reference/edxml.md
          - project/schemas.md
          - reference/message-type.md
          - reference/attachments.md
          - reference/input.md
          - reference/directory.md
          - limits.md
      - Interfaces:
          - reference/rest.md
          - reference/vxp.md
          - reference/amqp.md
          - reference/webhook.md
          - reference/portal.md
          - reference/statistics.md
          - reference/clients.md
          - reference/ready.md
          - reference/national-link.md
          - reference/peer.md
          - errors.md
          - reference/conformance.md
          - reference/compatibility.md
      - Programs:
          - reference/command-line.md
          - commands.md
          - settings.md
          - reference/console.md
          - reference/agent.md
          - reference/windows.md
          - reference/proxy.md
      - Security:
          - reference/access.md
          - reference/sign-in.md
          - project/certificates.md
          - reference/trust.md
          - reference/ledger.md
          - reference/audit-file.md
          - reference/evidence.md
          - reference/threats.md
      - Operation:
          - reference/monitoring.md
          - checks.md
          - metrics.md
          - reference/reports.md
          - columns.md
          - reference/backups.md
          - reference/deployment.md
          - reference/capacity.md
          - reference/benchmarks.md
          - reference/reliability.md
      - Project:
          - reference/dependencies.md
          - project/changelog.md
          - project/architecture.md
          - project/contributing.md
          - project/security.md
  - Tiếng Việt:
      - vi/README.md
      - vi/cai-hop-thu.md
      - vi/gui-van-ban.md
      - vi/thu-muc.md
      - vi/chuyen-phat.md
      - vi/bat-dau.md
      - vi/cai-dat.md
      - vi/ket-noi-tinh.md
      - vi/ket-noi-co-quan.md
      - vi/kiem-tra-ket-noi.md
      - vi/quan-tri.md
      - vi/tra-cuu.md
      - vi/su-kien-thuong-gap.md
      - vi/sao-luu.md
      - vi/nang-cap.md
      - vi/nha-cung-cap.md
      - vi/kiem-toan.md
      - vi/lenh.md
      - vi/ma-loi.md
      - vi/nguyen-nhan.md
      - vi/cot-bao-cao.md
