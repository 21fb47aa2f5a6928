"""The image, the Compose file and the Kubernetes manifests deliver a document under Podman."""

from __future__ import annotations

import fcntl
import json
import stat
import time
from base64 import b64encode
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
import pytest
import yaml

from axis.operations.embedded.ports import find_free_ports
from tests.support.kubernetes import apply_fs_group, build_service_variables
from tests.support.paths import CHECKOUT
from tests.system.deploy.podman import (
    FOLDER,
    PODMAN,
    build_axis_image,
    build_stand_in,
    configure_podman,
    import_base_image,
    install_compose,
    podman,
    remove_containers,
    run,
)

# The first run installs Debian and all Python packages.
pytestmark = pytest.mark.timeout(2400)

COMPOSE_FILE = CHECKOUT / "deploy" / "compose" / "compose.yaml"
SERVICES = yaml.safe_load(COMPOSE_FILE.read_text("utf-8"))["services"]
MANIFESTS = CHECKOUT / "deploy" / "kubernetes" / "axis.yaml"
#: Not "latest", which makes a pod pull the image from a registry.
POD_IMAGE = "localhost/axis:test"
DATABASE_PASSWORD, BROKER_PASSWORD = "database4test", "broker4test"
NETWORK = "axis-pods"

REGISTER_OFFICES = """
printf 'code,name,level,parent_code\nG22,Văn phòng Chính phủ,central,\n' > offices.csv
echo 'H49,UBND tỉnh Quảng Ninh,provincial,' >> offices.csv
axis office import offices.csv
axis cert init-ca ca
cp -r ca/anchors ca/intermediates ca/crls /var/lib/axis/certs/
axis system add vpcp --name eOffice
axis system assign vpcp G22 H49
axis cert issue ca --name "Văn phòng Chính phủ" --code G22
axis cert register ca/offices/G22.pem --office G22
axis system secret new vpcp
"""
SIGN_DOCUMENT = """
chmod 600 ca/offices/G22.key  # the office's key is on the volume only in this test
echo "Báo cáo tháng 11" > letter.txt
axis envelope new --from G22 --to H49 --number {number} --notation VPCP-TTĐT --subject "Báo cáo" \
    --signer "Nguyễn Văn Mẫu" --place "Hà Nội" --attachment letter.txt --output {number}.edxml
axis envelope sign {number}.edxml --key ca/offices/G22.key --certificate ca/offices/G22.pem \
    --output {number}-signed.edxml
"""


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + 300
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.5)


@dataclass
class RunningAxis:
    """An installation, as its operator and an eOffice system see it."""

    container: str
    url: str
    token: str = ""

    def run_script(self, script: str) -> str:
        start = "mkdir -p ~/trial && cd ~/trial\n"
        return podman("exec", self.container, "sh", "-ec", start + script)

    def request(self, method: str, path: str, **options: Any) -> httpx.Response:
        headers = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        headers |= options.pop("headers", {})
        url = self.url + path
        return httpx.request(method, url, headers=headers, timeout=90, trust_env=False, **options)

    def is_ready(self) -> bool:
        try:
            return self.request("GET", "/ready").status_code == 200
        except httpx.TransportError:
            return False

    def register_offices(self) -> None:
        self.run_script(REGISTER_OFFICES)
        answer = self.run_script("axis system token new vpcp --scope send --scope receive --json")
        self.token = json.loads(answer)["token"]

    def deliver_document(self, number: int) -> None:
        """Send a signed document over HTTP, receive it unchanged, and wait for its receipt."""
        self.run_script(SIGN_DOCUMENT.format(number=number))
        signed = bytes.fromhex(self.run_script(f"od -An -v -tx1 {number}-signed.edxml"))
        kind = {"Content-Type": "application/vnd.edxml+xml"}
        sent = self.request("POST", "/v1/packages", content=signed, headers=kind)
        assert sent.status_code in {201, 202}, sent.text
        package = f"/v1/packages/{sent.json()['package_id']}"
        wait_until(lambda: self.request("GET", package).json().get("recipients"), "the verdict")
        (recipient,) = self.request("GET", package).json()["recipients"]
        assert recipient["delivery_id"] in self.request("GET", "/v1/mailbox?wait=60").text
        delivery = f"/v1/deliveries/{recipient['delivery_id']}"
        assert self.request("GET", f"{delivery}/body").content == signed
        assert self.request("POST", f"{delivery}/confirm").is_success
        wait_until(
            lambda: self.request("GET", f"{delivery}/receipts").status_code == 200, "the receipts"
        )

    def check_doctor(self) -> None:
        """Wait until ``axis doctor`` exits with 0, since processes may still be starting."""

        def is_clean() -> bool:
            done = run(PODMAN, "exec", self.container, "axis", "doctor", "--quiet", check=False)
            print(done.stdout, done.stderr)
            return done.returncode == 0

        wait_until(is_clean, "axis doctor")


@pytest.fixture(scope="module")
def images() -> Iterator[None]:
    """Build all images, and keep other test runs out of the storage."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    with (FOLDER / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        configure_podman()
        remove_containers()  # left by a run that was killed
        import_base_image()
        with ThreadPoolExecutor(1) as pool:
            building = pool.submit(build_axis_image, SERVICES["axis"]["image"], POD_IMAGE)
            build_stand_in("postgres", SERVICES["postgresql"]["image"])
            build_stand_in("rabbitmq", SERVICES["rabbitmq"]["image"])
            building.result()
        yield


@pytest.fixture(autouse=True)
def _clean_up(images: None) -> Iterator[None]:
    """Print the containers' logs, which pytest shows after a failure, and remove them."""
    yield
    try:
        for name in podman("ps", "--all", "--format={{.Names}}").split():
            logs = run(PODMAN, "logs", "--tail=30", name, check=False)
            print(f"--- {name}\n{logs.stdout}{logs.stderr}")
    finally:
        remove_containers()


def are_services_healthy() -> bool:
    """Run the health check of each Compose service, which Podman leaves to systemd's timers."""
    checks = [run(PODMAN, "healthcheck", "run", f"axis_{s}_1", check=False) for s in SERVICES]
    return all(check.returncode == 0 for check in checks)


def test_the_image_is_complete_and_runs_without_root() -> None:
    program = (
        "import importlib.resources, obstore, opentelemetry.sdk, os, redis\n"
        "chaos = importlib.resources.files('adapters.tools.chaos')\n"
        "assert (chaos / 'cluster_files' / 'axis.toml').is_file()\n"
        "print(os.getuid(), os.getgid())"
    )
    options = ("--rm", "--network=none", "--entrypoint=/opt/axis/bin/python")
    assert podman("run", *options, POD_IMAGE, "-c", program) == "10001 10001"


def test_compose_delivers_a_document_and_keeps_its_data(tmp_path: Path) -> None:
    gateway_port, metrics_port = find_free_ports(2)
    variables = tmp_path / "env"
    variables.write_text(
        f"DATABASE_PASSWORD={DATABASE_PASSWORD}\nBROKER_PASSWORD={BROKER_PASSWORD}\n"
        f"GATEWAY_PORT={gateway_port}\nMETRICS_PORT={metrics_port}\n"
    )
    compose = (install_compose(), "--podman-path", PODMAN, "--env-file", variables)
    axis = RunningAxis("axis_axis_1", f"http://127.0.0.1:{gateway_port}")

    def start() -> None:
        with ThreadPoolExecutor(1) as pool:
            starting = pool.submit(run, *compose, "-f", COMPOSE_FILE, "up", "-d")
            # With Podman 4.6 or newer, "up" waits until the servers' health checks have passed.
            while not wait([starting], timeout=10).done:
                are_services_healthy()
            starting.result()
        wait_until(axis.is_ready, "the gateway")
        wait_until(are_services_healthy, "the health checks")

    start()
    axis.register_offices()
    axis.deliver_document(1)
    axis.check_doctor()
    # The gateway sends this header only if it believes the proxy that the request used HTTPS.
    proxied = axis.request("GET", "/health", headers={"X-Forwarded-Proto": "https"})
    assert "strict-transport-security" in proxied.headers
    metrics = httpx.get(f"http://127.0.0.1:{metrics_port}/metrics", timeout=90, trust_env=False)
    assert "axis_database_up 1.0" in metrics.text

    podman("stop", axis.container)
    assert podman("inspect", "--format={{.State.ExitCode}}", axis.container) == "0"
    run(*compose, "-f", COMPOSE_FILE, "down")
    start()
    axis.deliver_document(2)
    axis.check_doctor()


def start_servers() -> None:
    """Start PostgreSQL and RabbitMQ in the pods' network, and create the Secret with their URLs."""
    podman("network", "create", NETWORK)
    start = ("run", "--detach", f"--network={NETWORK}", "--pull=never")
    podman(
        *(*start, "--name=postgresql", f"--env=POSTGRES_PASSWORD={DATABASE_PASSWORD}"),
        f"--volume={COMPOSE_FILE.parent}/postgresql.sql:/docker-entrypoint-initdb.d/axis.sql:ro",
        SERVICES["postgresql"]["image"],
    )
    podman(
        *(*start, "--name=rabbitmq", f"--env=RABBITMQ_DEFAULT_PASS={BROKER_PASSWORD}"),
        *("--env=RABBITMQ_DEFAULT_USER=axis", "--env=RABBITMQ_DEFAULT_VHOST=axis"),
        f"--volume={COMPOSE_FILE.parent}/rabbitmq.conf:/etc/rabbitmq/conf.d/20-axis.conf:ro",
        SERVICES["rabbitmq"]["image"],
    )
    urls = {
        "AXIS_DATABASE_URL": f"postgresql://axis:{DATABASE_PASSWORD}@postgresql:5432/axis",
        "AXIS_AMQP_URL": f"amqp://axis:{BROKER_PASSWORD}@rabbitmq:5672/axis",
    }
    data = {name: b64encode(url.encode()).decode() for name, url in urls.items()}
    podman("secret", "create", "axis-urls", "-", stdin=json.dumps(data))


def load_manifests() -> dict[str, list[dict[str, Any]]]:
    """Return the objects by kind, with the test's image and the variables of the Services.

    The variables are added although the pods turn them off, as if a chart had dropped that line.
    """
    objects: dict[str, list[dict[str, Any]]] = {}
    for manifest in yaml.safe_load_all(MANIFESTS.read_text("utf-8")):
        objects.setdefault(manifest["kind"], []).append(manifest)
    variables: dict[str, str] = {}
    for service in objects["Service"]:
        ports = {port["name"]: port["port"] for port in service["spec"]["ports"]}
        variables |= build_service_variables(service["metadata"]["name"], "192.0.2.7", ports)
    for deployment in objects["Deployment"]:
        pod = deployment["spec"]["template"]["spec"]
        # Podman 4.3 would restart a finished init container. This also makes every crash visible.
        pod["restartPolicy"] = "Never"
        for container in pod["initContainers"] + pod["containers"]:
            container["image"] = POD_IMAGE
            container.pop("ports", None)  # Podman 4.3 would publish them on the host
            container["env"] = [{"name": name, "value": value} for name, value in variables.items()]
    return objects


def split_replicas(deployment: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield a Deployment for each replica, with its own ``emptyDir`` volumes.

    Podman 4.3 shares an ``emptyDir`` among all pods that use the same volume name.
    """
    for number in range(deployment["spec"]["replicas"]):
        replica = deepcopy(deployment)
        name = replica["metadata"]["name"] = f"{deployment['metadata']['name']}-{number}"
        replica["spec"]["replicas"] = 1
        pod = replica["spec"]["template"]["spec"]
        private = {volume["name"] for volume in pod["volumes"] if "emptyDir" in volume}
        mounts = [m for c in pod["initContainers"] + pod["containers"] for m in c["volumeMounts"]]
        for item in pod["volumes"] + mounts:
            if item["name"] in private:
                item["name"] += f"-{name}"
        yield replica


def play(*objects: dict[str, Any]) -> None:
    options = ("--replace", "--build=false", f"--network={NETWORK}")
    podman("kube", "play", *options, "-", stdin=yaml.safe_dump_all(objects))


def list_role_containers(role: str = "") -> list[dict[str, Any]]:
    containers = json.loads(podman("ps", "--all", "--format=json"))
    return [c for c in containers if c["Image"] == POD_IMAGE and role in c["Names"][0]]


def test_kubernetes_manifests_deliver_a_document_also_after_fs_group() -> None:
    objects = load_manifests()
    start_servers()
    deployments = [replica for item in objects["Deployment"] for replica in split_replicas(item)]
    notary = next(item for item in deployments if item["metadata"]["name"] == "axis-notary-0")
    group = notary["spec"]["template"]["spec"]["securityContext"]["fsGroup"]
    # Like a provisioned volume, this one belongs to root and is writable only through fsGroup.
    (claim,) = (item["metadata"]["name"] for item in objects["PersistentVolumeClaim"])
    podman("volume", "create", "--opt=o=uid=0,gid=0", "--opt=nocopy", claim)
    volume = Path(podman("volume", "inspect", "--format={{.Mountpoint}}", claim))
    apply_fs_group(volume, group)

    play(*objects["ConfigMap"], *deployments)
    gateway = list_role_containers("axis-gateway")[0]["Id"]
    networks = json.loads(podman("inspect", "--format={{json .NetworkSettings.Networks}}", gateway))
    axis = RunningAxis(gateway, f"http://{networks[NETWORK]['IPAddress']}:8040")
    wait_until(axis.is_ready, "the gateway")
    axis.register_offices()
    axis.deliver_document(1)
    axis.check_doctor()
    # With OnRootMismatch, the kubelet leaves the files alone as long as the root folder matches.
    root = volume.stat()
    assert (root.st_uid, root.st_gid, root.st_mode & 0o2770) == (0, group, 0o2770)

    # If it does not match, as after a restore, the next pod's mount opens every file to the group.
    apply_fs_group(volume, group)
    play(*objects["ConfigMap"], notary)
    assert {stat.S_IMODE(key.stat().st_mode) for key in volume.glob("*.key")} == {0o600}
    axis.deliver_document(2)
    axis.check_doctor()

    containers = list_role_containers()
    assert len(containers) == len(deployments)
    assert {container["State"] for container in containers} == {"running"}
