# The manual for a browser without a web server or a network.
INHERIT: ../../mkdocs.yml
docs_dir: ../../docs
hooks: [../../docs/.site.py]
theme: {custom_dir: theme}
plugins: [search: {lang: [vi, en]}, offline]
extra: {polyfills: [vendor/iframe-worker.js]}  # otherwise the offline plugin links to a CDN
exclude_docs: |
  .site.py
  *.map
  tinyseg.js
  wordcut.js
