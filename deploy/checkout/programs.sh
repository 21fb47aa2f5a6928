# shellcheck shell=sh disable=SC2154
# Installs the programs that a checkout needs. This file is sourced by ./run.

# ---------------------------------------------------------------- servers

# These checks use the same lookup as the code that starts the servers.
has_rabbitmq() {
    .venv/bin/python -c 'import axis.operations.embedded.rabbitmq as r
r.find_epmd(r.find_erlang_path())' 2>/dev/null
}

has_postgresql() {
    .venv/bin/python -c 'import adapters.tools.servers.postgresql as p; p.find_postgresql()' 2>/dev/null
}

need_rabbitmq() {
    need_server rabbitmq RabbitMQ "rabbitmq-server erl escript epmd" rabbitmq-server rabbitmq-server rabbitmq
}

need_postgresql() {
    id -un >/dev/null 2>&1 ||
        give_up 3 "PostgreSQL refuses to run for the user ID $(id -u), because it has no name." \
            "  Add it to /etc/passwd, or use another account."
    need_server postgresql PostgreSQL initdb postgresql postgresql-server postgresql@17
}

# need_server NAME TITLE PROGRAMS APT DNF BREW: use an installed server. Otherwise, install it on the
# system, or else in var/servers. Conda's packages have the same names as Debian's.
need_server() {
    "has_$1" && return 0
    server=$here/var/servers/$1
    for method in link_server install_system_server unpack_debian_server create_conda_server; do
        "$method" "$@" && "has_$1" && return 0
    done
    give_up 3 "$2 is required but could not be installed. Install it in one of these ways, and try again." \
        "  Debian, Ubuntu:  sudo apt-get install $4" \
        "  Fedora:          sudo dnf install $5" \
        "  macOS:           brew install $6" \
        "  without root:    put micromamba, mamba or conda on the PATH" \
        "  container:       docker run --rm -it -v \"$here\":/axis -w /axis python:3.15 ./run $word"
}

# The axis finds a server's programs beside its Python. The marker file holds the server's own path,
# so that an interrupted installation, or one that was moved with its checkout, is repeated.
link_server() {
    [ "$(cat "$server/installed" 2>/dev/null)" = "$server" ] || return 1
    for program in $3; do ln -sf "$server/bin/$program" .venv/bin/; done
}

finish_server() {
    printf '%s\n' "$server" >"$server/installed"
    link_server "$@"
}

install_system_server() {
    if has apt-get; then
        install_with_apt "$2" "$4" && return 0
    elif has dnf && become_root "$2" "dnf install $5"; then
        step "install $2 with dnf" $as_root dnf -y install "$5" && return 0
    fi
    has brew && [ "$(id -u)" != 0 ] && step "install $2 with Homebrew" brew install "$6"
}

unpack_debian_server() {
    has apt-get || return 1
    rm -rf "$server"
    step "unpack $2 in var/servers" deploy/checkout/unpack-packages "$server/files" "$4" || return 1
    mkdir -p "$server/bin"
    for program in "$server"/files/usr/lib/erlang/bin/* "$server"/files/usr/lib/postgresql/*/bin/*; do
        if [ -x "$program" ]; then cp deploy/checkout/launcher "$server/bin/${program##*/}"; fi
    done
    for program in "$server"/files/usr/lib/rabbitmq/lib/*/sbin/rabbitmq-server; do
        if [ -x "$program" ]; then ln -s "$program" "$server/bin/"; fi
    done
    finish_server "$@"
}

create_conda_server() {
    has micromamba || has mamba || has conda || return 1
    step "install $2 in var/servers from conda-forge" create_conda_environment "$server" "$4" || return 1
    # Conda writes the environment's path into this script without quotes. The axis does not need it.
    defaults=$server/lib/rabbitmq/sbin/rabbitmq-defaults
    if [ -f "$defaults" ]; then
        sed 's/^SYS_PREFIX=.*/SYS_PREFIX=/' "$defaults" >"$defaults.new" && mv "$defaults.new" "$defaults"
    fi
    finish_server "$@"
}

# create_conda_environment FOLDER PACKAGE: install from conda-forge, with the package cache in var.
create_conda_environment() {
    for conda in micromamba mamba conda; do
        has $conda && rm -rf "$1" &&
            env CONDA_PKGS_DIRS="$here/var/conda/pkgs" MAMBA_ROOT_PREFIX="$here/var/conda" \
                CONDA_REGISTER_ENVS=false \
                $conda create --yes --prefix "$1" --override-channels --channel conda-forge "$2" && return 0
    done
    return 1
}

# ---------------------------------------------------------------- other programs

# want_programs PROGRAM[:PACKAGE]…: install the missing programs with apt, if that is possible.
# Tests are skipped without them. A package without a PROGRAM is always installed.
want_programs() {
    missing=
    for program in "$@"; do
        (PATH=$PATH:/usr/sbin && has "${program%:*}") || missing="$missing ${program#*:}"
    done
    # shellcheck disable=SC2086
    [ -z "$missing" ] || install_with_apt "additional programs" $missing || true
}

# The console tests need a browser. Either Chromium or Chrome works.
has_chromium() { has chromium || has chromium-browser || has google-chrome; }
want_chromium() { has_chromium || want_programs chromium; }

want_test_programs() {
    want_chromium
    want_programs 7z:p7zip-full age cert-sync:ca-certificates-mono clamd:clamav-daemon composer curl git \
        go:golang-go haproxy javac:default-jdk-headless mcs:mono-mcs mvn:maven nginx npm openssl \
        pdfsig:poppler-utils php:php-cli promtool:prometheus redis-server softhsm2-util:softhsm2 sudo \
        systemd-analyze:systemd xmlsec1 zip
    for library in Net.Http:net-http Security:security Runtime.Serialization:runtime-serialization; do
        [ -e "/usr/lib/mono/4.5/System.${library%:*}.dll" ] || set -- "$@" ":libmono-system-${library#*:}4.0-cil"
    done
    for extension in curl xml zip; do
        if has php && ! php -m | grep -qx $extension; then set -- "$@" ":php-$extension"; fi
    done
    want_programs "$@"
}

want_deploy_programs() {
    want_chromium
    want_programs debootstrap systemd-nspawn:systemd-container podman runc catatonit \
        /usr/lib/podman/netavark:netavark /usr/lib/podman/aardvark-dns:aardvark-dns iptables \
        promtool:prometheus haproxy ip:iproute2 pgrep:procps lintian makensis:nsis zstd wine \
        /usr/lib/wine/wine64:wine64 x86_64-w64-mingw32-ld:binutils-mingw-w64-x86-64 osslsigncode \
        7z:p7zip-full cc:build-essential mkfs.ext4:e2fsprogs bindfs faketime etcd:etcd-server
    # The cluster test needs the version of Patroni that the manual installs.
    if has patroni || [ -x /opt/patroni/bin/patroni ]; then return 0; fi
    want_programs :python3-venv
    step "install Patroni" install_patroni || true
}

install_patroni() {
    /usr/bin/python3 -m venv /opt/patroni && /opt/patroni/bin/pip install 'patroni[etcd3,psycopg3]==4.1.5'
}

# ---------------------------------------------------------------- the system's package manager

is_sudo_refused=

# become_root TITLE COMMAND: set as_root to the prefix that runs a command as root, or return 1.
become_root() {
    as_root=
    [ "$(id -u)" != 0 ] || return 0
    has sudo && [ -z "$is_sudo_refused" ] || return 1
    as_root="sudo -n"
    sudo -n true >/dev/null 2>&1 && return 0
    [ -t 0 ] && [ -t 2 ] || return 1
    as_root=sudo
    say "Installing $1 on this system needs sudo ($2)."
    say "Enter your password, or press Ctrl+D to continue without changing the system."
    sudo -v && return 0
    is_sudo_refused=yes
    return 1
}

# install_with_apt TITLE PACKAGE…: install packages on the system. Returns 1 without apt or root access.
install_with_apt() {
    title=$1
    shift
    has apt-get && become_root "$title" "deploy/checkout/install-packages runs apt-get install $*" &&
        step "install $title with apt" $as_root deploy/checkout/install-packages "$@"
}
