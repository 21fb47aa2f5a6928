"""The README of evidence files, in Vietnamese and English."""

from __future__ import annotations

from typing import Final

README: Final = """\
GÓI CHỨNG CỨ GỬI, NHẬN VĂN BẢN ĐIỆN TỬ                        (English below)

1. Mở tệp index.html bằng phiên bản mới của Chrome, Edge, Firefox hoặc Safari. Không cần kết nối
   mạng. Trang cho biết tình trạng của văn bản, ai gửi, cho ai, khi nào và ai đã ký tệp PDF.
2. Khung màu xanh lá nghĩa là chứng cứ trên trang nguyên vẹn. Khung màu đỏ hoặc vàng nghĩa là chưa
   thể sử dụng nội dung trên trang.
3. Đối chiếu mã vân tay của khóa sổ cái trên trang với mã do đơn vị vận hành Trục công bố.
4. Chọn chính gói chứng cứ này trên trang để kiểm tra các tệp còn lại.

Dành cho người giám định
Trang index.html không thể tự bảo đảm cho chương trình của chính nó. Lệnh sau kiểm chứng mọi tệp,
kể cả trang này. KHÓA là khóa xác minh đã công bố chính thức, không phải bản sao trong trust/.
  axis evidence verify GÓI --key KHÓA
Có thể kiểm chứng từng phần mà không cần phần mềm Trục:
  META-INF/     niêm phong XAdES; dùng phần mềm hỗ trợ ASiC-E (đổi đuôi tệp thành .asice nếu cần)
  evidence/     biên nhận của từng bước; dùng phần mềm hỗ trợ định dạng c2sp.org/tlog-proof
  packages/     bản sao nguyên vẹn của các gói tin; mã băm SHA-256 có trong biên nhận
  attachments/  các tệp đính kèm đã trích xuất; tệp gửi riêng được liệt kê trong index.json
  signatures/   kết quả kiểm tra chữ ký số của tệp PDF và dữ liệu thu hồi đã dùng
  timestamps/   dấu thời gian RFC 3161; kiểm chứng bằng lệnh
                openssl ts -verify -data X.checkpoint -in X.tsr -CAfile CHỨNG-THƯ-GỐC
  records/      bản ghi chứng cứ RFC 4998 của các năm đã khóa sổ và biên nhận tương ứng
  trust/        khóa công khai, chứng thư số và danh sách thu hồi
Thư mục không có dữ liệu thì không xuất hiện trong gói.


EVIDENCE OF SENDING AND RECEIPT

1. Open index.html in a current version of Chrome, Edge, Firefox or Safari. It needs no network.
   The page says what became of the document, who sent it to whom, and who signed the PDF files.
2. A green banner means that the evidence on the page is intact. If the banner is red or yellow, do
   not rely on the page.
3. Compare the fingerprint of the ledger key on the page with the one that the operator published.
4. Select this container on the page to check its other files.

For technical experts
The page cannot vouch for its own program. The following command verifies every file, including the
page. KEY is the officially published verifier key, not the copy in trust/.
  axis evidence verify CONTAINER --key KEY
You can verify the parts without the axis:
  META-INF/     the XAdES seal; use any ASiC-E program (rename the container to .asice if necessary)
  evidence/     the receipt of each step; use any verifier for c2sp.org/tlog-proof
  packages/     exact copies of the packages; their SHA-256 digests are in the receipts
  attachments/  the unpacked attachments; index.json lists those that were uploaded separately
  signatures/   signature reports for the PDF files and the revocation data used
  timestamps/   RFC 3161 timestamps; verify them with
                openssl ts -verify -data X.checkpoint -in X.tsr -CAfile ROOTS
  records/      RFC 4998 evidence records of closed years, and receipts for their checkpoints
  trust/        public keys, certificates and CRLs
Folders without content are left out.
"""
