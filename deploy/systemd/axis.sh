#!/bin/sh
# Runs an axis command as the account that owns the installation's files.
# The action is still recorded under the name of the calling user. See axis.sudoers.
export AXIS_CONFIG="${AXIS_CONFIG:-/etc/axis/axis.toml}"
[ "$(id -un)" = axis ] && exec /opt/axis/bin/axis "$@"
command= is_value=
for word; do
    case $is_value:$word in
    :--lang | :--config) is_value=yes ;;
    yes:* | :-*) is_value= ;;
    *) command=$word && break ;;
    esac
done
case "$(id -u) $command" in
*" " | *" setup") exec /opt/axis/bin/axis "$@" ;;
"0 backup" | "0 restore") # these also act as the database's account, so root stays root
    if [ -f /etc/axis/wal.env ]; then
        if [ -n "$(find -H /etc/axis /etc/axis/wal.env -maxdepth 0 -user axis)" ]; then
            echo "The account axis can change /etc/axis/wal.env. Check it, and give it and its folder to root." >&2
            exit 1
        fi
        set -a && . /etc/axis/wal.env
    fi
    exec /opt/axis/bin/axis "$@"
    ;;
esac
# Root may have come through sudo itself, and a second sudo would forget the first caller.
[ "$(id -u)" = 0 ] && exec sudo --preserve-env=AXIS_CONFIG,AXIS_LANG -u axis env SUDO_UID="${SUDO_UID:-0}" /opt/axis/bin/axis "$@"
exec sudo --preserve-env=AXIS_CONFIG,AXIS_LANG -u axis /opt/axis/bin/axis --config "$AXIS_CONFIG" "$@"
