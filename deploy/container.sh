#!/bin/sh
# Runs an axis command in a container, and records it under the name of the calling user.
# EXEC replaces the command that enters the container, for example for Kubernetes or Podman.
account=${SUDO_USER:-$(id -un)}
set -- env SUDO_UID="$(id -u "$account")" SUDO_USER="$account" axis "$@"
# shellcheck disable=SC2086
[ -z "${EXEC:-}" ] || exec $EXEC "$@"
cd "$(dirname -- "$0")/compose" && exec docker compose exec axis "$@"
