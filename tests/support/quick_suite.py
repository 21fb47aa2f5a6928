"""Select the quick suite, which plain ``./run test`` runs.

It has the tests that need no server, and a sample of the others from every folder. An entry below
is the beginning of a test's ID, without ``tests/``.
"""

from __future__ import annotations

#: Included although they need a server, or are system tests.
INCLUDED = (
    "adapters/contract/test_contract.py::test_a_valid_package_is_accepted_and_delivered",
    "adapters/rest/test_round_trip.py",
    "adapters/tools/bench/test_figures.py",
    "adapters/tools/bench/test_options.py",
    "adapters/tools/chaos/test_model_parts.py",
    "adapters/tools/demo/test_showcase.py",
    "adapters/tools/demo/test_types.py",
    "adapters/tools/ready/test_ready.py::test_without_a_system_nothing_is_judged",
    "broker/",
    "project/test_releases.py",
    "services/deliveries/test_due.py",
    "services/packages/test_pending.py",
    "services/retention/test_purge.py",
    "store/test_",
    "workers/relay/test_pipeline.py",
    "workers/relay/test_signxml.py",
)
#: Left out although they need no server, because they take long.
COSTLY = (
    "adapters/agent/test_backup.py",
    "adapters/agent/test_signature_check.py",
    "adapters/agent/web/test_daily_work.py",
    "adapters/agent/web/test_mistakes.py",
    "adapters/console/admin/test_authority.py",
    "adapters/console/admin/test_links.py",
    "adapters/console/admin/test_office_scope.py",
    "adapters/console/admin/test_offices.py",
    "adapters/console/admin/test_province_isolation.py",
    "adapters/console/admin/test_rights.py",
    "adapters/console/admin/test_system_scope.py",
    "adapters/console/admin/test_systems.py",
    "adapters/console/test_downloads.py",
    "adapters/console/test_evidence.py",
    "adapters/console/test_lists.py",
    "adapters/console/test_same_answers.py",
    "adapters/peer/test_check.py",
    "adapters/test_outgoing_proxy.py",
    "adapters/test_text_cost.py",
    "adapters/tools/chaos/test_search.py",
    "directory/test_real_drill.py",
    "envelope/test_form_text.py",
    "envelope/test_library.py",
    "envelope/test_limits.py",
    "formats/test_table_limits.py",
    "operations/alerts/test_watch.py::test_an_alert_is_not_over",
    "project/test_structs.py",
    "services/audit/test_audit_file.py",
    "services/audit/test_evidence_contents.py",
    "services/audit/test_export.py",
    "services/audit/test_forgeries.py",
    "services/recovery/test_stop.py::test_no_log_gets_a_second_history",
    "services/reports/statistics/test_feed.py::test_the_command_writes",
    "services/reports/test_mail.py",
    "services/retention/test_purge.py::test_a_purge_killed",
    "services/test_office_list.py",
    "trust/test_flips.py",
    "trust/test_national_signatures.py",
    "trust/test_second_verifier.py",
    "trust/test_shortcuts.py",
    "workers/notary/test_audit.py",
    "workers/notary/test_publisher.py",
    "workers/relay/test_inspection_pool.py",
)
#: Left out because they need root, another operating system, or a program besides the servers.
DEMANDING = (
    "adapters/agent/test_open_files.py",
    "adapters/agent/test_token.py",
    "adapters/agent/test_typed_pin.py",
    "adapters/gateway/test_limits_store.py",
    "envelope/test_filenames.py::test_curl",
    "envelope/test_screening.py::test_splitting",
    "envelope/test_screening.py::test_the_volumes_of_a_split",
    "operations/backup/test_recovery_key.py::test_the_program_age",
    "operations/setup/test_answers.py::test_a_certificate_that_clients",
    "operations/setup/test_answers.py::test_a_chain_is_reordered",
    "project/test_release_stages.py",
    "project/test_vectors.py::test_xmlsec1",
    "services/accounts/test_os_account.py",
    "services/attachments/inspection/test_scanner.py",
    "services/audit/test_evidence.py",
    "services/audit/test_renewal.py",
    "services/certificates/test_ocsp_download.py",
    "test_metrics.py::test_promtool",
    "trust/test_interop.py",
    "trust/test_java.py",
    "trust/test_pdf.py",
    "trust/test_pdf_rendering.py",
    "trust/test_pdf_structure.py",
    "trust/test_token.py",
    "trust/test_token_safety.py",
    "trust/test_xmlsec1.py",
    "workers/notary/test_timestamping.py",
)


def is_quick(test_id: str, markers: set[str]) -> bool:
    """Return whether a test with these markers belongs to the quick suite."""
    name = test_id.removeprefix("tests/")
    if markers & {"slow", "soak", "deploy", "browser", "s3"} or name.startswith(COSTLY + DEMANDING):
        return False
    return name.startswith(INCLUDED) or not markers & {"system", "rabbitmq", "postgresql"}
