"""List the types and subjects of the showcase's invented documents."""

from __future__ import annotations

from typing import Final, NamedTuple


class DocumentTopic(NamedTuple):
    """The type and subject of a document. A subject can contain ``{month}`` and ``{year}``."""

    type_name: str
    subject: str
    priority: int = 0  #: 0 normal, 1 urgent, 2 very urgent, 3 express
    due_days: int = 0  #: the days until an answer is due; 0: there is no due date
    text: str = ""  #: the first paragraph of its PDF file; empty: a general sentence


#: The abbreviations of Decree 30/2020, appendix III. An official letter has none.
TYPE_ABBREVIATIONS: Final = {
    "Báo cáo": "BC",
    "Công điện": "CĐ",
    "Giấy mời": "GM",
    "Hướng dẫn": "HD",
    "Kế hoạch": "KH",
    "Quyết định": "QĐ",
    "Thông báo": "TB",
    "Tờ trình": "TTr",
}


def _build_topics(
    type_name: str, *subjects: str, priority: int = 0, due_days: int = 0
) -> list[DocumentTopic]:
    return [DocumentTopic(type_name, subject, priority, due_days) for subject in subjects]


#: Documents from a ministry to provinces.
CENTRAL_TOPICS: Final = (
    *_build_topics(
        "Công văn",
        "V/v đẩy nhanh tiến độ giải ngân vốn đầu tư công năm {year}",
        "V/v rà soát, cắt giảm và đơn giản hóa thủ tục hành chính",
        "V/v làm sạch và đồng bộ cơ sở dữ liệu chuyên ngành",
        "V/v sắp xếp, xử lý trụ sở và tài sản công dôi dư",
    ),
    *_build_topics(
        "Công văn",
        "V/v báo cáo kết quả vận hành chính quyền địa phương hai cấp",
        "V/v góp ý dự thảo nghị định về công tác văn thư, lưu trữ điện tử",
        due_days=5,
    ),
    *_build_topics("Hướng dẫn", "Hướng dẫn lập dự toán ngân sách nhà nước"),
    *_build_topics("Thông báo", "Thông báo kết luận hội nghị giao ban trực tuyến tháng {month}"),
    *_build_topics("Kế hoạch", "Kế hoạch kiểm tra công tác cải cách hành chính năm {year}"),
    *_build_topics("Giấy mời", "Mời dự hội nghị trực tuyến toàn quốc về chuyển đổi số", priority=1),
    *_build_topics(
        "Công điện", "V/v chủ động ứng phó với mưa lớn, lũ quét, sạt lở đất", priority=3
    ),
)
#: Documents from a province to its communes and departments.
PROVINCIAL_TOPICS: Final = (
    *_build_topics(
        "Công văn",
        "V/v tăng cường tiếp nhận hồ sơ dịch vụ công trực tuyến",
        "V/v bảo đảm an toàn thực phẩm tại các bếp ăn trường học",
        "V/v số hóa hồ sơ, kết quả giải quyết thủ tục hành chính",
        "V/v tăng cường quản lý đất đai và trật tự xây dựng",
    ),
    *_build_topics("Công văn", "V/v rà soát hộ nghèo, hộ cận nghèo năm {year}", due_days=7),
    *_build_topics("Công văn", "V/v cử công chức tham gia lớp bồi dưỡng kỹ năng số", due_days=2),
    *_build_topics(
        "Quyết định",
        "Quyết định phân bổ kinh phí chương trình xây dựng nông thôn mới",
        "Quyết định công bố danh mục thủ tục hành chính cấp xã",
    ),
    *_build_topics("Kế hoạch", "Kế hoạch tiêm chủng mở rộng tháng {month}"),
    *_build_topics("Thông báo", "Thông báo lịch tiếp công dân tháng {month}"),
    *_build_topics("Giấy mời", "Mời họp giao ban với chủ tịch UBND các xã, phường", priority=1),
    *_build_topics("Công điện", "V/v phòng, chống dịch bệnh trên đàn gia súc", priority=2),
)
#: Documents from an office to the level above it.
UPWARD_TOPICS: Final = (
    *_build_topics(
        "Báo cáo",
        "Báo cáo tình hình kinh tế - xã hội tháng {month} năm {year}",
        "Báo cáo kết quả giải quyết thủ tục hành chính tháng {month}",
        "Báo cáo tiến độ giải ngân vốn đầu tư công",
        "Báo cáo công tác tiếp công dân, giải quyết khiếu nại, tố cáo",
        "Báo cáo kết quả xóa nhà tạm, nhà dột nát",
        "Báo cáo kết quả kiểm kê tài sản công năm {year}",
    ),
    *_build_topics(
        "Tờ trình",
        "Tờ trình đề nghị bổ sung kinh phí sửa chữa trường học",
        "Tờ trình đề nghị phê duyệt kế hoạch sử dụng đất",
        "Tờ trình đề nghị khen thưởng tập thể, cá nhân năm {year}",
    ),
    *_build_topics(
        "Công văn",
        "V/v đề nghị hướng dẫn chế độ đối với người hoạt động không chuyên trách",
        "V/v đăng ký nhu cầu tuyển dụng công chức",
    ),
    *_build_topics("Báo cáo", "Báo cáo nhanh thiệt hại do thiên tai", priority=1),
)
