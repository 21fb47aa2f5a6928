"""The sentences of the overview, for the console and ``axis status``."""

from __future__ import annotations

from typing import Final

from axis.bilingual import BilingualText
from axis.errors import Lang
from axis.operations.health import AxisHealth
from axis.operations.overview import FlowState, ProvinceTask

FLOW_HEADLINES: Final = {
    FlowState.STOPPED: BilingualText(
        en="Documents are not flowing", vi="Trục đang ngừng chuyển văn bản"
    ),
    FlowState.CUT_OFF: BilingualText(
        en="Documents are not flowing to or from the national axis",
        vi="Văn bản không đi và đến được qua Trục quốc gia",
    ),
    FlowState.UNCONNECTED: BilingualText(
        en="The installation is not finished", vi="Việc kết nối chưa hoàn tất"
    ),
    FlowState.IDLE: BilingualText(
        en="No office is connected", vi="Không có cơ quan nào đang kết nối"
    ),
    FlowState.PARTIAL: BilingualText(
        en="Documents are flowing, but there are problems to resolve",
        vi="Văn bản vẫn được chuyển, nhưng có sự cố cần xử lý",
    ),
    FlowState.UNKNOWN: BilingualText(
        en="It is not known yet whether documents are flowing",
        vi="Chưa xác định được văn bản có thông suốt hay không",
    ),
    FlowState.FLOWING: BilingualText(en="Documents are flowing", vi="Văn bản đang thông suốt"),
}
_UNOBSERVED_HEADLINE: Final = BilingualText(
    en="There are problems to resolve, and it is not known whether documents are flowing",
    vi="Có sự cố cần xử lý và chưa xác định được văn bản có được chuyển hay không",
)

_TASK_TEXTS: Final = {
    "failing": BilingualText(
        en="Components of the axis that are failing: {names}. On the server, run `axis doctor`.",
        vi="Thành phần của Trục gặp sự cố: {names}. Trên máy chủ, hãy chạy `axis doctor`.",
    ),
    "unchecked": BilingualText(
        en="The axis has not checked itself recently. If this lasts two minutes, run `axis "
        "doctor` on the server.",
        vi="Chưa có kết quả tự kiểm tra gần đây. Nếu sau hai phút vẫn chưa có, hãy chạy `axis "
        "doctor` trên máy chủ.",
    ),
    "alerts": BilingualText(en="Serious alerts: {count}", vi="Cảnh báo nghiêm trọng: {count}"),
    "link-stopped": BilingualText(
        en="The link’s process is not running. Restart the axis service on the server.",
        vi="Tiến trình liên kết không chạy. Cần khởi động lại dịch vụ axis trên máy chủ.",
    ),
    "link-down": BilingualText(
        en="The link has been down since {at}. Outgoing documents are kept and sent later.",
        vi="Mất kết nối với Trục quốc gia từ {at}. Văn bản đi được giữ lại và sẽ tự động gửi sau.",
    ),
    "link-new": BilingualText(
        en="The national axis has not answered yet.", vi="Trục quốc gia chưa phản hồi."
    ),
    "peer-down": BilingualText(
        en="The link {names} has not worked since {at}.",
        vi="Liên kết {names} không hoạt động từ {at}.",
    ),
    "unknown": BilingualText(
        en="Deliveries that the national axis may not have received: {count}",
        vi="Lượt chuyển phát chưa rõ Trục quốc gia đã nhận hay chưa: {count}",
    ),
    "refused": BilingualText(
        en="Deliveries refused by the national axis: {count}",
        vi="Lượt chuyển phát bị Trục quốc gia từ chối: {count}",
    ),
    "held": BilingualText(
        en="National packages that have not reached their offices: {count}",
        vi="Gói tin từ Trục quốc gia chưa đến được nơi nhận: {count}",
    ),
    "delayed": BilingualText(
        en="A document has waited for the link since {at}.",
        vi="Có văn bản chờ gửi lên Trục quốc gia từ {at}.",
    ),
    "policy-missing": BilingualText(
        en="Unsigned national packages will be held, and most of them are unsigned.",
        vi="Gói tin chưa ký số từ Trục quốc gia sẽ bị tạm giữ, mà phần lớn gói tin là loại này.",
    ),
    "policy-ending": BilingualText(
        en="The permission for unsigned national packages lasts only until {at}.",
        vi="Quyền nhận gói tin chưa ký số từ Trục quốc gia chỉ còn đến {at}.",
    ),
    "sync": BilingualText(
        en="The last synchronisation of the offices failed.",
        vi="Lần đồng bộ danh mục cơ quan gần nhất không thành công.",
    ),
    "silent": BilingualText(
        en="Disconnected offices: {count}. Deliveries waiting for them: {waiting}",
        vi="Cơ quan mất kết nối: {count}. Lượt chuyển phát đang chờ các cơ quan này: {waiting}",
    ),
    "paused": BilingualText(
        en="Offices whose system is suspended or not ready: {count} ({names})",
        vi="Cơ quan có hệ thống đang tạm ngừng hoặc chưa sẵn sàng: {count} ({names})",
    ),
    "unserved": BilingualText(
        en="Offices that cannot receive documents, because they have no system: {count}",
        vi="Cơ quan chưa có hệ thống nên không nhận được văn bản: {count}",
    ),
    "failed": BilingualText(
        en="Failed deliveries in the last 24 hours: {count} ({names})",
        vi="Lượt chuyển phát không thành công trong 24 giờ qua: {count} ({names})",
    ),
    "stuck": BilingualText(
        en="Deliveries that are overdue, held or failed: {count}",
        vi="Lượt chuyển phát quá hạn, bị tạm giữ hoặc không thành công: {count}",
    ),
    "checklist": BilingualText(
        en="Set-up steps left in the console’s checklist: {count}",
        vi="Bước cài đặt còn lại: {count}",
    ),
}


def choose_headline(flow: FlowState, health: AxisHealth) -> BilingualText:
    """Return the verdict, which says that documents are flowing only if that was observed."""
    if flow is FlowState.PARTIAL and not health.is_relay_observed:
        return _UNOBSERVED_HEADLINE
    return FLOW_HEADLINES[flow]


def describe_task(task: ProvinceTask, lang: Lang) -> str:
    """Return the sentence for a finding, without the numbers of its documents."""
    if task.name == "restored":
        return f"{task.detail.text(lang)}; {task.detail.hint(lang)}"
    separator = "." if lang == "vi" else ","
    facts = {
        name: f"{value:,}".replace(",", separator) if isinstance(value, int) else value
        for name, value in task.facts.items()
    }
    return _TASK_TEXTS[task.name].in_language(lang).format_map(facts)
