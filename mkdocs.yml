# The documentation as a site: ./run docs builds it into var/site; a broken link fails the build.
site_name: axis · Trục liên thông văn bản
docs_dir: docs
site_dir: var/site
use_directory_urls: false
hooks: [docs/.site.py]
theme:
  name: material
  language: vi
  font: false  # nothing is fetched from the network
  features: [navigation.tabs, navigation.indexes, navigation.top, content.code.copy, toc.follow]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Tối}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Sáng}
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
  - Bắt đầu · Start:
      - project/readme.md
      - Bắt đầu trong mười phút: vi/bat-dau.md
      - Gửi văn bản bằng thư mục: vi/gui-van-ban.md
      - Onboard an office: operate/onboard.md
      - From export to verdict: audit.md
  - Nối vào · Connect:
      - integrate/choose.md
      - integrate/ready.md
      - integrate/vxp.md
      - integrate/rest.md
      - integrate/amqp.md
      - integrate/webhook.md
      - integrate/agent.md
      - integrate/clients.md
      - project/python.md
      - project/java.md
      - project/javascript.md
      - project/php.md
      - project/dotnet.md
      - integrate/signing.md
      - integrate/peer.md
      - integrate/message-type.md
      - integrate/statistics.md
  - Vận hành · Operate:
      - operate/install.md
      - operate/upgrade.md
      - operate/rabbitmq.md
      - operate/backup.md
      - operate/disaster.md
      - operate/keys.md
      - operate/storage.md
      - operate/cluster.md
      - operate/capacity.md
      - operate/doctor.md
      - operate/alerts.md
      - operate/metrics.md
      - operate/reports.md
      - console.md
      - operate/access.md
  - Tra cứu · Reference:
      - commands.md
      - commands.vi.md
      - command-line.md
      - settings.md
      - errors.md
      - limits.md
      - checks.md
      - metrics.md
      - states.md
      - columns.md
      - edxml.md
      - project/certificates.md
      - conformance.md
      - compatibility.md
      - glossary.md
      - project/changelog.md
  - Giải thích · Explanation:
      - directory.md
      - delivery.md
      - attachments.md
      - ledger.md
      - reliability.md
      - threats.md
      - project/contributing.md
