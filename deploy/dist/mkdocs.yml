# The manual for a browser without a web server or a network.
INHERIT: ../../mkdocs.yml
docs_dir: ../../docs
hooks: [../../docs/.site.py]
