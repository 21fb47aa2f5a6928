#!/bin/sh
# Builds the packages of the client libraries that are named. Without names, it builds every client
# whose programs are installed, and names the others.
# It installs nothing, and needs these programs (Debian's packages are in parentheses):
#   python      Python 3.11 with pip (python3-pip); set PYTHON to choose the interpreter
#   java        javac and mvn (default-jdk-headless, maven)
#   javascript  npm (npm)
#   php         composer (composer)
#   dotnet      the .NET SDK 8 or newer, which Debian does not have
# pip and Maven download their build plugins. The exit code is 3 if a named client, or every
# client, lacks a program.
set -eu
usage() {
    echo "usage: $0 OUTPUT_FOLDER [python] [java] [javascript] [php] [dotnet]" >&2
    exit 2
}
case ${1:-} in "" | -*) usage ;; esac
output=$1
shift
named=$#
[ $# -gt 0 ] || set -- python java javascript php dotnet
python=$(command -v "${PYTHON:-python3}") || python=false
case $python in [!/]*/*) python=$PWD/$python ;; esac

missing() {
    [ "$named" != 0 ] || printf 'Left out: ' >&2
    echo "The $client client needs $1. $2." >&2
    return 1
}
for client; do
    shift
    case $client in
    python) "$python" -m pip --version || missing pip "Run apt-get install python3-pip" ;;
    java) command -v javac && command -v mvn || missing "a JDK and Maven" "Run apt-get install default-jdk-headless maven" ;;
    javascript) command -v npm || missing npm "Run apt-get install npm" ;;
    php) command -v composer || missing Composer "Run apt-get install composer" ;;
    dotnet) dotnet --list-sdks 2>/dev/null | grep -E '^([89]|[1-9][0-9])\.' ||
        missing "the .NET SDK 8 or newer" "Install it from https://dotnet.microsoft.com/download and add it to PATH" ;;
    *) usage ;;
    esac >/dev/null && set -- "$@" "$client"
done
[ $# -gt 0 ] && [ $# -ge "$named" ] || exit 3

# The tools work on a copy, so that they leave nothing in the source tree.
mkdir -p "$output"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
(CDPATH='' cd "$(dirname "$0")/../.." && cp -R LICENSE package.json composer.json clients axis axis_client.py adapters xsd "$work")
version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' "$work/axis/__init__.py")
out=$work/packages
mkdir "$out"
for client; do (
    echo "building the $client client $version"
    cd "$work/clients/$client"
    rm -rf target bin obj node_modules
    # A package does not contain the manual, so links to it become file names.
    sed -E 's|\[([^][]*)\]\(\.\./\.\./([^)#]*)[^)]*\)|\1 (`\2`)|g' README.md >"$work/README.md"
    cp "$work/README.md" "$work/LICENSE" .
    case $client in javascript | php) # Their manifests are in the root, where Git installs need them.
        mkdir -p "$work/$client/clients" && cd "$work/$client"
        mv "../clients/$client" clients && mv "clients/$client/README.md" "clients/$client/LICENSE" . ;;
    esac
    case $client in
    python) "$python" -m pip wheel --quiet --no-deps --wheel-dir "$out" . ;;
    java) mvn --batch-mode --quiet package; cp target/*.jar "$out"; cp pom.xml "$out/axis-client-$version.pom" ;;
    javascript) cp ../package.json .; npm pkg delete private; npm pack --loglevel warn --pack-destination "$out" ;;
    php) cp ../composer.json .; composer -n config version "$version"
        composer -n archive --format tar --dir "$out" --file "axis-client-php-$version" ;;
    dotnet) DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 dotnet pack --disable-build-servers --verbosity quiet --output "$out" ;;
    esac
) >&2; done
cp "$out"/* "$output" # only after every build has succeeded
ls "$out"
