#!/bin/sh
# Runs an axis command as the account that owns the installation's files.
# The action is still recorded under the name of the calling user.
export AXIS_CONFIG="${AXIS_CONFIG:-/etc/axis/axis.toml}"
[ "$(id -un)" = axis ] && exec /opt/axis/bin/axis "$@"
exec sudo --preserve-env=AXIS_CONFIG,LANG,LC_ALL -u axis /opt/axis/bin/axis "$@"
