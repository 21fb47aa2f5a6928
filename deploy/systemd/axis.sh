#!/bin/sh
# Runs an axis command as the account that owns the installation's files.
# The action is still recorded under the name of the calling user. See axis.sudoers.
export AXIS_CONFIG="${AXIS_CONFIG:-/etc/axis/axis.toml}"
[ "$(id -un)" = axis ] && exec /opt/axis/bin/axis "$@"
# Backups and restores also act as the database's account, so root stays root.
case "$(id -u) $1" in "0 backup" | "0 restore") exec /opt/axis/bin/axis "$@" ;; esac
# Root may have come through sudo itself, and a second sudo would forget the first caller.
[ "$(id -u)" = 0 ] && exec sudo --preserve-env=AXIS_CONFIG,AXIS_LANG -u axis env SUDO_UID="${SUDO_UID:-0}" /opt/axis/bin/axis "$@"
[ $# = 0 ] && set -- --help
exec sudo --preserve-env=AXIS_CONFIG,AXIS_LANG -u axis /opt/axis/bin/axis --config "$AXIS_CONFIG" "$@"
