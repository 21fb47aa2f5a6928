"""The list of health checks, with their descriptions and prerequisites."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from axis.bilingual import localize
from axis.operations.doctor import (
    administrators,
    authority,
    database,
    machine,
    peers,
    processes,
    rabbitmq,
    services,
    traffic,
    trust,
)
from axis.operations.doctor.values import HealthCheck

_NEEDS_DATABASE: Final = ("database",)
_NEEDS_BROKER: Final = ("broker",)

ALL_CHECKS: Final = (
    HealthCheck(
        name="settings",
        look=machine.check_settings,
        description=localize("test settings and insecure settings"),
        why=localize(
            "attackers often find exposed services and misplaced trust before the operator does"
        ),
    ),
    HealthCheck(
        name="secrets",
        look=machine.check_secrets,
        description=localize("key files exist and are readable only by their owner"),
        why=localize(
            "receipts, credentials and webhook notifications can be trusted only if their keys "
            "stay secret"
        ),
    ),
    HealthCheck(
        name="database",
        look=database.check_database_health,
        description=localize("the database is reachable and its schema matches this version"),
        why=localize(
            "the database is the source of truth; without it the axis cannot accept packages or "
            "serve requests"
        ),
    ),
    HealthCheck(
        name="durability",
        look=database.check_durability,
        description=localize("committed transactions survive a power failure"),
        why=localize(
            "a receipt guarantees that a document is stored; losing a committed transaction breaks "
            "that guarantee"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="backup",
        look=database.check_backup,
        description=localize(
            "the backup is reachable, recent and verified, and no replication slot falls behind"
        ),
        why=localize("a restore loses everything that the backup lacks"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="grants",
        look=database.check_grants,
        description=localize("database role privileges and the triggers that protect the ledger"),
        why=localize("anyone who can modify existing rows can falsify the recorded history"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="bodies",
        look=machine.check_body_store,
        description=localize("the content store can write, sync, read back and delete a test file"),
        why=localize(
            "a package is accepted only after an exact copy has been saved in the content store"
        ),
    ),
    HealthCheck(
        name="disk",
        look=machine.check_disk_space,
        description=localize("free disk space and the estimated number of days until it runs out"),
        why=localize("when a disk is full, no office can submit packages"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="clocks",
        look=machine.check_clocks,
        description=localize(
            "the clocks of this machine, the database and RabbitMQ are synchronised"
        ),
        why=localize(
            "deadlines, certificate validity and the order of ledger entries depend on accurate "
            "time"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="processes",
        look=processes.check_processes,
        description=localize("no process reports a failure or a wrong clock"),
        why=localize("a process that is restarted again and again does none of its work"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="broker",
        look=rabbitmq.check_broker,
        description=localize("RabbitMQ is reachable and its version is supported"),
        why=localize(
            "RabbitMQ passes work between processes; while it is down, senders are asked to retry "
            "later"
        ),
    ),
    HealthCheck(
        name="broker-alarms",
        look=rabbitmq.check_broker_alarms,
        description=localize("RabbitMQ accepts messages and has a safe limit for free disk space"),
        why=localize("during a resource alarm, RabbitMQ silently blocks all publishers"),
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="queues",
        look=rabbitmq.check_queue_safety,
        description=localize(
            "queues are replicated quorum queues that have a delivery limit and reject messages "
            "when full"
        ),
        why=localize(
            "queues configured differently can lose confirmed notifications when a node fails or "
            "the queue is full"
        ),
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="policies",
        look=rabbitmq.check_policies,
        description=localize("RabbitMQ policies that could discard notifications"),
        why=localize("a policy can change a queue's behaviour without the axis being informed"),
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="consumers",
        look=rabbitmq.check_consumers,
        description=localize("the intake queue has a consumer and no backlog"),
        why=localize("if no relay is running, senders receive no validation results"),
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="parked",
        look=rabbitmq.check_parking_queues,
        description=localize(
            "parked notifications and notifications for systems that have no queue"
        ),
        why=localize(
            "each of these notifications represents work that is no longer being processed"
        ),
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="packages",
        look=traffic.check_pending_packages,
        description=localize("received packages that have no validation result yet"),
        why=localize("the senders of these packages are still waiting for a result"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="deliveries",
        look=traffic.check_deliveries,
        description=localize("parked deliveries and overdue notifications to recipients"),
        why=localize(
            "a parked document does not reach its recipient until an operator decides how to "
            "handle it"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="attachments",
        look=traffic.check_attachments,
        description=localize(
            "quarantine of executable files, the virus scanner and pending signature checks"
        ),
        why=localize("a single widely distributed document can spread malware to every commune"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="signxml",
        look=traffic.report_signxml_outcomes,
        description=localize("signxml's outcomes for the packages accepted in the last 24 hours"),
        why=localize(
            "a second library can reveal an error in the axis's own signature verification"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="invariants",
        look=traffic.check_delivery_invariants,
        description=localize("no document breaks a delivery invariant"),
        why=localize("an office may lack a text or a recall, although no delivery is stuck"),
        needs=_NEEDS_DATABASE,
        is_watched=False,  # it lists alarms that the scheduler has already raised
    ),
    HealthCheck(
        name="invariant-check",
        look=traffic.check_invariant_progress,
        description=localize(
            "the scheduler checks changed documents against the delivery invariants"
        ),
        why=localize("without this check, a wrong delivery can remain unnoticed"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="scanner",
        look=traffic.check_scanner_formats,
        description=localize(
            "the virus scanner looks into ZIP, 7z and RAR archives, and reports what it cannot scan"
        ),
        why=localize(
            "with its default settings, ClamAV calls a file clean if it cannot open the file"
        ),
        is_watched=False,
    ),
    HealthCheck(
        name="systems",
        look=traffic.check_systems,
        description=localize(
            "systems that are disconnected, reject notifications, have no AMQP account or have "
            "been inactive for longer than usual"
        ),
        why=localize("an office is often the last to notice that its eOffice system is down"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="peers",
        look=peers.check_peers,
        description=localize(
            "links to other axes, their held packages, office lists and signature permissions"
        ),
        why=localize(
            "while a link is not working, no document from the rest of the country arrives"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="offices",
        look=traffic.check_offices,
        description=localize("offices that have no connected system to receive their documents"),
        why=localize("documents for these offices are held until a system connects"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="administrators",
        look=administrators.check_administrators,
        description=localize("two administrators who can request and approve a recovery"),
        why=localize("after a restore, the axis stays stopped until two administrators resume it"),
        needs=_NEEDS_DATABASE,
        is_watched=False,
    ),
    HealthCheck(
        name="authority",
        look=authority.check_authority,
        description=localize(
            "groups, assignments, certificates and accounts that give a province or one person too "
            "many rights"
        ),
        why=localize("such rights can let a province receive or read the documents of others"),
        needs=_NEEDS_DATABASE,
        is_watched=False,
    ),
    HealthCheck(
        name="certificates",
        look=trust.check_certificates,
        description=localize("certificates that expire soon and have no replacement"),
        why=localize("once an office's certificate expires, all of its packages are refused"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="trust-files",
        look=trust.check_trust_files,
        description=localize(
            "all trust anchor, intermediate certificate and revocation data files are usable"
        ),
        why=localize(
            "an unreadable file stops the relay, and an unusable CA certificate causes packages "
            "from that CA's offices to be refused"
        ),
    ),
    HealthCheck(
        name="paths",
        look=trust.check_paths,
        description=localize("every registered certificate has a valid chain to a trust anchor"),
        why=localize("packages are not accepted if the signing certificate has no valid chain"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="tokens",
        look=trust.check_tokens,
        description=localize("access tokens that expire soon and have no replacement"),
        why=localize(
            "once its last access token expires, a system can neither send nor receive documents"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="weak-signatures",
        look=trust.check_signature_policies,
        description=localize("permissions for weak signatures that end soon"),
        why=localize("when a permission ends, unsigned or weakly signed packages are refused"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="revocation",
        look=trust.check_revocation_data,
        description=localize("CRLs and OCSP responses are available and up to date"),
        why=localize(
            "without a current CRL or OCSP response, the axis cannot determine whether a "
            "certificate has been revoked"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="notary",
        look=trust.check_notary,
        description=localize("the notary is running and signs new ledger entries promptly"),
        why=localize("an event can be repudiated until its ledger entry is signed and published"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="recovery",
        look=trust.check_recovery,
        description=localize("no document or content is missing after a restore"),
        why=localize(
            "every document with a receipt must arrive or be reported as lost to its sender"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="records",
        look=trust.check_evidence_records,
        description=localize(
            "each closed year of the ledger has an evidence record that is renewed in time"
        ),
        why=localize("other programs reject a timestamp after its certificate has expired"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="witnesses",
        look=trust.check_witnesses,
        description=localize(
            "witnesses cosign the ledger, and there is no proof of conflicting ledger versions"
        ),
        why=localize(
            "only independent witnesses can confirm that the ledger's history has not been "
            "rewritten"
        ),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="timestamps",
        look=services.check_timestamps,
        description=localize("the timestamp authority has answered the latest request"),
        why=localize("only a timestamp proves independently when a ledger entry existed"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="services",
        look=services.check_supporting_services,
        description=localize(
            "the supporting servers answer the scheduler, and its periodic tasks succeed"
        ),
        why=localize("documents are delivered without them, so their failure is easy to miss"),
        needs=_NEEDS_DATABASE,
        is_watched=False,  # it lists alarms that the scheduler has already raised
    ),
    HealthCheck(
        name="lists",
        look=services.check_list_settings,
        description=localize("each entry of a list setting names something that exists"),
        why=localize("an entry that names nothing never takes effect"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="alerts",
        look=services.check_alert_recipients,
        description=localize(
            "the recipients of alerts are valid and have received their latest message"
        ),
        why=localize("nobody acts on an alert that does not arrive"),
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="clock",
        look=processes.check_scheduler,
        description=localize(
            "the scheduler, which repeats notifications, expires deliveries and sends reminders "
            "and alerts, is running"
        ),
        why=localize("no other process runs scheduled tasks"),
        needs=_NEEDS_DATABASE,
    ),
)
CHECKS: Final[Mapping[str, HealthCheck]] = {check.name: check for check in ALL_CHECKS}
