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
  - Start:
      - project/readme.md
      - showcase.md
      - tutorial.md
  - Concepts:
      - concepts.md
      - reference/delivery.md
      - directory.md
      - reference/attachments.md
      - reference/ledger.md
      - reference/reliability.md
      - reference/threats.md
  - Integrate:
      - integrate/choose.md
      - integrate/ready.md
      - integrate/vxp.md
      - integrate/portal.md
      - integrate/rest.md
      - integrate/amqp.md
      - integrate/webhook.md
      - integrate/agent.md
      - integrate/windows.md
      - integrate/clients.md
      - project/python.md
      - project/java.md
      - project/javascript.md
      - project/php.md
      - project/dotnet.md
      - project/examples.md
      - integrate/signing.md
      - integrate/peer.md
      - integrate/message-type.md
      - reference/statistics.md
  - Operate:
      - operate/install.md
      - operate/upgrade.md
      - operate/onboard.md
      - operate/province.md
      - operate/peer-check.md
      - operate/proxy.md
      - console.md
      - operate/access.md
      - operate/keys.md
      - operate/doctor.md
      - operate/alerts.md
      - operate/metrics.md
      - operate/reports.md
      - operate/backup.md
      - operate/disaster.md
      - operate/recovery.md
      - operate/storage.md
      - operate/rabbitmq.md
      - operate/from-source.md
      - operate/upgrade-notes.md
      - operate/cluster.md
      - operate/containers.md
      - operate/capacity.md
  - Audit:
      - audit.md
  - Reference:
      - reference/command-line.md
      - reference/input.md
      - commands.md
      - settings.md
      - errors.md
      - limits.md
      - checks.md
      - metrics.md
      - states.md
      - columns.md
      - reference/edxml.md
      - project/schemas.md
      - project/certificates.md
      - reference/conformance.md
      - reference/benchmarks.md
      - reference/compatibility.md
      - reference/glossary.md
      - project/changelog.md
      - project/contributing.md
      - project/security.md
  - Tiếng Việt:
      - vi/README.md
      - vi/bat-dau.md
      - vi/cai-dat.md
      - vi/sao-luu.md
      - vi/nang-cap.md
      - vi/cai-hop-thu.md
      - vi/gui-van-ban.md
      - vi/thu-muc.md
      - vi/ket-noi-tinh.md
      - vi/kiem-tra-ket-noi.md
      - vi/chuyen-phat.md
      - vi/quan-tri.md
      - vi/kiem-toan.md
      - vi/lenh.md
      - vi/ma-loi.md
      - vi/nguyen-nhan.md
      - vi/cot-bao-cao.md
