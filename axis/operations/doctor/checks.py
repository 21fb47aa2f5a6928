"""The list of health checks, with their descriptions and prerequisites."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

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
        en="test settings and insecure settings",
        vi="các tham số cấu hình chỉ dành cho thử nghiệm hoặc không an toàn",
        why_en="attackers often find exposed services and misplaced trust before the operator does",
        why_vi="kẻ tấn công thường phát hiện sơ hở trong cấu hình trước đơn vị vận hành",
    ),
    HealthCheck(
        name="secrets",
        look=machine.check_secrets,
        en="key files exist and are readable only by their owner",
        vi="các tệp khóa có đầy đủ và chỉ chủ sở hữu có quyền đọc",
        why_en="receipts, credentials and webhook notifications can be trusted only if their keys "
        "stay secret",
        why_vi="biên nhận, thông tin xác thực và thông báo webhook chỉ đáng tin cậy khi khóa được "
        "giữ bí mật",
    ),
    HealthCheck(
        name="database",
        look=database.check_database_health,
        en="the database is reachable and its schema matches this version",
        vi="kết nối được cơ sở dữ liệu và cấu trúc bảng đúng phiên bản",
        why_en="the database is the source of truth; without it the axis cannot accept packages "
        "or serve requests",
        why_vi="cơ sở dữ liệu lưu dữ liệu gốc; nếu mất kết nối, Trục không thể tiếp nhận gói tin "
        "hay xử lý yêu cầu",
    ),
    HealthCheck(
        name="durability",
        look=database.check_durability,
        en="committed transactions survive a power failure",
        vi="dữ liệu đã ghi được bảo toàn khi mất điện",
        why_en="a receipt guarantees that a document is stored; losing a committed transaction "
        "breaks that guarantee",
        why_vi="biên nhận xác nhận văn bản đã được lưu; nếu mất dữ liệu đã ghi thì xác nhận này "
        "không còn đúng",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="backup",
        look=database.check_backup,
        en="the backup is reachable, recent and verified, and no replication slot falls behind",
        vi="bản sao lưu truy cập được, còn mới, đã kiểm tra và không có replication slot bị chậm",
        why_en="a restore loses everything that the backup lacks",
        why_vi="khi khôi phục, mọi dữ liệu không có trong bản sao lưu đều bị mất",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="grants",
        look=database.check_grants,
        en="database role privileges and the triggers that protect the ledger",
        vi="quyền của các vai trò trong cơ sở dữ liệu và các trigger bảo vệ sổ cái",
        why_en="anyone who can modify existing rows can falsify the recorded history",
        why_vi="người có quyền sửa dữ liệu đã ghi có thể làm sai lệch lịch sử gửi, nhận văn bản",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="bodies",
        look=machine.check_body_store,
        en="the content store can write, sync, read back and delete a test file",
        vi="kho lưu nội dung gói tin ghi, đồng bộ xuống đĩa, đọc lại và xóa được tệp thử",
        why_en="a package is accepted only after an exact copy has been saved in the content store",
        why_vi="Trục chỉ tiếp nhận gói tin sau khi đã lưu nguyên vẹn nội dung vào kho",
    ),
    HealthCheck(
        name="disk",
        look=machine.check_disk_space,
        en="free disk space and the estimated number of days until it runs out",
        vi="dung lượng đĩa còn trống và số ngày sử dụng còn lại theo ước tính",
        why_en="when a disk is full, no office can submit packages",
        why_vi="khi ổ đĩa đầy, tất cả các cơ quan đều không gửi được văn bản",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="clocks",
        look=machine.check_clocks,
        en="the clocks of this machine, the database and RabbitMQ are synchronised",
        vi="đồng hồ của máy chủ này, cơ sở dữ liệu và RabbitMQ được đồng bộ",
        why_en="deadlines, certificate validity and the order of ledger entries depend on "
        "accurate time",
        why_vi="thời hạn xử lý, hiệu lực của chứng thư số và thứ tự ghi sổ cái đều phụ thuộc vào "
        "giờ hệ thống",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="processes",
        look=processes.check_processes,
        en="no process reports a failure or a wrong clock",
        vi="không có tiến trình nào báo lỗi hoặc chạy sai giờ",
        why_en="a process that is restarted again and again does none of its work",
        why_vi="tiến trình liên tục phải khởi động lại thì không xử lý được công việc",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="broker",
        look=rabbitmq.check_broker,
        en="RabbitMQ is reachable and its version is supported",
        vi="kết nối được RabbitMQ và phiên bản đáp ứng yêu cầu",
        why_en="RabbitMQ passes work between processes; while it is down, senders are asked to "
        "retry later",
        why_vi="các tiến trình trao đổi công việc qua RabbitMQ; khi RabbitMQ ngừng hoạt động, nơi "
        "gửi phải gửi lại sau",
    ),
    HealthCheck(
        name="broker-alarms",
        look=rabbitmq.check_broker_alarms,
        en="RabbitMQ accepts messages and has a safe limit for free disk space",
        vi="RabbitMQ đang nhận thông điệp và được cấu hình để dừng trước khi ổ đĩa đầy",
        why_en="during a resource alarm, RabbitMQ silently blocks all publishers",
        why_vi="khi có cảnh báo tài nguyên, RabbitMQ ngừng nhận mọi thông điệp mà không báo lỗi",
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="queues",
        look=rabbitmq.check_queue_safety,
        en="queues are replicated quorum queues that have a delivery limit and reject "
        "messages when full",
        vi="các hàng đợi thuộc loại quorum, đủ bản sao, có giới hạn số lần gửi lại và từ chối "
        "thông điệp khi đầy",
        why_en="queues configured differently can lose confirmed notifications when a node fails "
        "or the queue is full",
        why_vi="hàng đợi cấu hình khác có thể làm mất thông báo đã xác nhận khi một nút gặp sự cố "
        "hoặc hàng đợi đầy",
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="policies",
        look=rabbitmq.check_policies,
        en="RabbitMQ policies that could discard notifications",
        vi="các chính sách RabbitMQ có thể làm mất thông báo",
        why_en="a policy can change a queue's behaviour without the axis being informed",
        why_vi="chính sách RabbitMQ có thể thay đổi cấu hình hàng đợi mà Trục không được thông báo",
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="consumers",
        look=rabbitmq.check_consumers,
        en="the intake queue has a consumer and no backlog",
        vi="hàng đợi tiếp nhận có tiến trình xử lý và không bị ùn ứ",
        why_en="if no relay is running, senders receive no validation results",
        why_vi="nếu tiến trình định tuyến không chạy, nơi gửi sẽ không nhận được kết quả kiểm tra",
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="parked",
        look=rabbitmq.check_parking_queues,
        en="parked notifications and notifications for systems that have no queue",
        vi="các thông báo trong hàng đợi tạm dừng và thông báo gửi đến hệ thống chưa có hàng đợi",
        why_en="each of these notifications represents work that is no longer being processed",
        why_vi="mỗi thông báo này ứng với một công việc không còn được xử lý",
        needs=_NEEDS_BROKER,
    ),
    HealthCheck(
        name="packages",
        look=traffic.check_pending_packages,
        en="received packages that have no validation result yet",
        vi="các gói tin đã nhận nhưng chưa có kết quả kiểm tra",
        why_en="the senders of these packages are still waiting for a result",
        why_vi="nơi gửi các gói tin này vẫn đang chờ kết quả kiểm tra",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="deliveries",
        look=traffic.check_deliveries,
        en="parked deliveries and overdue notifications to recipients",
        vi="các lượt chuyển phát đang tạm dừng hoặc chậm thông báo cho nơi nhận",
        why_en="a parked document does not reach its recipient until an operator decides how to "
        "handle it",
        why_vi="văn bản tạm dừng chưa thể đến nơi nhận khi chưa có quyết định xử lý",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="attachments",
        look=traffic.check_attachments,
        en="quarantine of executable files, the virus scanner and pending signature checks",
        vi="chức năng cách ly tệp thực thi, phần mềm quét mã độc và các tệp PDF chờ kiểm tra "
        "chữ ký số",
        why_en="a single widely distributed document can spread malware to every commune",
        why_vi="chỉ một văn bản gửi diện rộng cũng có thể phát tán mã độc đến tất cả các xã",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="signxml",
        look=traffic.report_signxml_outcomes,
        en="signxml's outcomes for the packages accepted in the last 24 hours",
        vi="kết quả kiểm tra bằng signxml của các gói tin được tiếp nhận trong 24 giờ qua",
        why_en="a second library can reveal an error in the axis's own signature verification",
        why_vi="thư viện thứ hai giúp phát hiện sai sót trong việc kiểm tra chữ ký số của Trục",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="invariants",
        look=traffic.check_delivery_invariants,
        en="no document breaks a delivery invariant",
        vi="không có văn bản nào vi phạm các nguyên tắc chuyển phát",
        why_en="an office may lack a text or a recall, although no delivery is stuck",
        why_vi="cơ quan có thể thiếu văn bản hoặc thông báo thu hồi dù không có lượt chuyển phát "
        "nào bị tắc",
        needs=_NEEDS_DATABASE,
        is_watched=False,  # it lists alarms that the scheduler has already raised
    ),
    HealthCheck(
        name="invariant-check",
        look=traffic.check_invariant_progress,
        en="the scheduler checks changed documents against the delivery invariants",
        vi="tiến trình lập lịch kiểm tra các văn bản có thay đổi theo các nguyên tắc chuyển phát",
        why_en="without this check, a wrong delivery can remain unnoticed",
        why_vi="nếu không kiểm tra, sai sót khi chuyển phát có thể không được phát hiện",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="scanner",
        look=traffic.check_scanner_formats,
        en="the virus scanner looks into ZIP, 7z and RAR archives, and reports what it cannot scan",
        vi="phần mềm quét mã độc đọc được tệp nén ZIP, 7z, RAR và báo các tệp không quét được",
        why_en="with its default settings, ClamAV calls a file clean if it cannot open the file",
        why_vi="với cấu hình mặc định, ClamAV coi tệp không mở được là tệp sạch",
        is_watched=False,
    ),
    HealthCheck(
        name="systems",
        look=traffic.check_systems,
        en="systems that are disconnected, reject notifications, have no AMQP account or have been "
        "inactive for longer than usual",
        vi="các hệ thống mất kết nối, không nhận được thông báo, chưa có tài khoản AMQP hoặc "
        "không hoạt động lâu hơn bình thường",
        why_en="an office is often the last to notice that its eOffice system is down",
        why_vi="cơ quan thường chậm phát hiện khi hệ thống eOffice của mình gặp sự cố",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="peers",
        look=peers.check_peers,
        en="links to other axes, their held packages, office lists and signature permissions",
        vi="các trục liên kết, gói tin tạm giữ, danh sách cơ quan và quyền dùng chữ ký yếu",
        why_en="while a link is not working, no document from the rest of the country arrives",
        why_vi="khi liên kết không hoạt động, văn bản từ các nơi khác không đến được",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="offices",
        look=traffic.check_offices,
        en="offices that have no connected system to receive their documents",
        vi="các cơ quan chưa có hệ thống kết nối để nhận văn bản",
        why_en="documents for these offices are held until a system connects",
        why_vi="văn bản gửi đến các cơ quan này bị tạm giữ cho đến khi có hệ thống kết nối",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="administrators",
        look=administrators.check_administrators,
        en="two administrators who can request and approve a recovery",
        vi="hai quản trị viên có thể yêu cầu và phê duyệt việc khôi phục",
        why_en="after a restore, the axis stays stopped until two administrators resume it",
        why_vi="sau khi khôi phục, Trục chỉ hoạt động lại khi có hai quản trị viên đồng ý",
        needs=_NEEDS_DATABASE,
        is_watched=False,
    ),
    HealthCheck(
        name="authority",
        look=authority.check_authority,
        en="groups, assignments, certificates and accounts that give a province or one person "
        "too many rights",
        vi="các nhóm, phân công hệ thống, chứng thư số và tài khoản trao quyền quá mức cho một "
        "tỉnh hoặc một người",
        why_en="such rights can let a province receive or read the documents of others",
        why_vi="các quyền này có thể cho phép một tỉnh nhận hoặc đọc văn bản của nơi khác",
        needs=_NEEDS_DATABASE,
        is_watched=False,
    ),
    HealthCheck(
        name="certificates",
        look=trust.check_certificates,
        en="certificates that expire soon and have no replacement",
        vi="các chứng thư số sắp hết hạn nhưng chưa có chứng thư số thay thế",
        why_en="once an office's certificate expires, all of its packages are refused",
        why_vi="khi chứng thư số hết hạn, mọi văn bản do cơ quan đó gửi sẽ bị từ chối",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="trust-files",
        look=trust.check_trust_files,
        en="all trust anchor, intermediate certificate and revocation data files are usable",
        vi="tất cả các tệp chứng thư số gốc, chứng thư số trung gian và dữ liệu thu hồi đều "
        "sử dụng được",
        why_en="an unreadable file stops the relay, and an unusable CA certificate causes "
        "packages from that CA's offices to be refused",
        why_vi="tệp không đọc được sẽ làm dừng tiến trình định tuyến; chứng thư số của CA bị lỗi "
        "sẽ khiến văn bản của các cơ quan dùng CA đó bị từ chối",
    ),
    HealthCheck(
        name="paths",
        look=trust.check_paths,
        en="every registered certificate has a valid chain to a trust anchor",
        vi="mọi chứng thư số đã đăng ký đều có chuỗi chứng thư số hợp lệ đến chứng thư số gốc",
        why_en="packages are not accepted if the signing certificate has no valid chain",
        why_vi="gói tin sẽ không được tiếp nhận nếu chuỗi chứng thư số của chữ ký không hợp lệ",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="tokens",
        look=trust.check_tokens,
        en="access tokens that expire soon and have no replacement",
        vi="các mã truy cập sắp hết hạn nhưng chưa có mã thay thế",
        why_en="once its last access token expires, a system can neither send nor receive "
        "documents",
        why_vi="khi mã truy cập cuối cùng hết hạn, hệ thống không thể gửi, nhận văn bản",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="weak-signatures",
        look=trust.check_signature_policies,
        en="permissions for weak signatures that end soon",
        vi="các quyền dùng chữ ký yếu sắp hết hạn",
        why_en="when a permission ends, unsigned or weakly signed packages are refused",
        why_vi="khi quyền hết hạn, gói tin chưa ký số hoặc có chữ ký yếu của hệ thống bị từ chối",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="revocation",
        look=trust.check_revocation_data,
        en="CRLs and OCSP responses are available and up to date",
        vi="danh sách thu hồi (CRL) và phản hồi OCSP có đầy đủ và còn hiệu lực",
        why_en="without a current CRL or OCSP response, the axis cannot determine whether a "
        "certificate has been revoked",
        why_vi="nếu không có CRL hoặc phản hồi OCSP còn hiệu lực, Trục không xác định được chứng "
        "thư số đã bị thu hồi hay chưa",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="notary",
        look=trust.check_notary,
        en="the notary is running and signs new ledger entries promptly",
        vi="tiến trình ký sổ cái đang chạy và ký kịp thời các bản ghi mới",
        why_en="an event can be repudiated until its ledger entry is signed and published",
        why_vi="bản ghi chưa được ký và công bố thì chưa có giá trị chống chối bỏ",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="recovery",
        look=trust.check_recovery,
        en="no document or content is missing after a restore",
        vi="không còn thiếu văn bản hoặc nội dung gói tin sau khi khôi phục",
        why_en="every document with a receipt must arrive or be reported as lost to its sender",
        why_vi="văn bản đã có biên nhận phải đến nơi nhận, hoặc bên gửi phải được báo là đã mất",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="records",
        look=trust.check_evidence_records,
        en="each closed year of the ledger has an evidence record that is renewed in time",
        vi="mỗi năm đã khóa của sổ cái có bản ghi chứng cứ và được gia hạn kịp thời",
        why_en="other programs reject a timestamp after its certificate has expired",
        why_vi="các phần mềm khác không chấp nhận dấu thời gian sau khi chứng thư số hết hạn",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="witnesses",
        look=trust.check_witnesses,
        en="witnesses cosign the ledger, and there is no proof of conflicting ledger versions",
        vi="các bên chứng kiến ký xác nhận sổ cái và không có bằng chứng về các phiên bản sổ cái "
        "mâu thuẫn nhau",
        why_en="only independent witnesses can confirm that the ledger's history has not been "
        "rewritten",
        why_vi="chỉ bên chứng kiến độc lập mới xác nhận được lịch sử sổ cái không bị sửa đổi",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="timestamps",
        look=services.check_timestamps,
        en="the timestamp authority has answered the latest request",
        vi="tổ chức cấp dấu thời gian đã đáp ứng yêu cầu gần nhất",
        why_en="only a timestamp proves independently when a ledger entry existed",
        why_vi="chỉ dấu thời gian mới chứng minh độc lập được thời điểm tồn tại của bản ghi",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="services",
        look=services.check_supporting_services,
        en="the supporting servers answer the scheduler, and its periodic tasks succeed",
        vi="các máy chủ hỗ trợ có phản hồi và các tác vụ định kỳ chạy thành công",
        why_en="documents are delivered without them, so their failure is easy to miss",
        why_vi="văn bản vẫn được chuyển phát khi chúng gặp sự cố nên sự cố dễ bị bỏ sót",
        needs=_NEEDS_DATABASE,
        is_watched=False,  # it lists alarms that the scheduler has already raised
    ),
    HealthCheck(
        name="lists",
        look=services.check_list_settings,
        en="each entry of a list setting names something that exists",
        vi="mọi mục trong các tham số dạng danh sách đều hợp lệ",
        why_en="an entry that names nothing never takes effect",
        why_vi="mục không hợp lệ sẽ không bao giờ có hiệu lực",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="alerts",
        look=services.check_alert_recipients,
        en="the recipients of alerts are valid and have received their latest message",
        vi="các địa chỉ nhận cảnh báo hợp lệ và đã nhận được thông báo gần nhất",
        why_en="nobody acts on an alert that does not arrive",
        why_vi="cảnh báo không đến nơi thì sẽ không có người xử lý",
        needs=_NEEDS_DATABASE,
    ),
    HealthCheck(
        name="clock",
        look=processes.check_scheduler,
        en="the scheduler, which repeats notifications, expires deliveries and sends "
        "reminders and alerts, is running",
        vi="tiến trình lập lịch đang chạy để gửi lại thông báo, xử lý văn bản quá hạn chuyển "
        "phát, nhắc việc và gửi cảnh báo",
        why_en="no other process runs scheduled tasks",
        why_vi="không có tiến trình nào khác thực hiện các tác vụ theo lịch",
        needs=_NEEDS_DATABASE,
    ),
)
CHECKS: Final[Mapping[str, HealthCheck]] = {check.name: check for check in ALL_CHECKS}
