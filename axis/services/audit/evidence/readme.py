"""The README of evidence packages, in Vietnamese and English."""

from __future__ import annotations

from typing import Final

README: Final = """\
GÓI CHỨNG CỨ CỦA VĂN BẢN {document}
Thời điểm lập: {at}

Gói này chứa đầy đủ dữ liệu để kiểm chứng độc lập với Trục và đơn vị vận hành Trục:
  packages/     bản sao nguyên vẹn của các gói tin, có chữ ký số của cơ quan gửi
  attachments/  tệp đính kèm gửi riêng, liệt kê trong index.json
                (tệp lớn được cung cấp riêng và đối chiếu bằng mã băm)
  signatures/   kết quả kiểm tra chữ ký số của tệp PDF (index.json) và dữ liệu thu hồi đã dùng
  evidence/     bản ghi sổ cái (.json) và bằng chứng ghi sổ (.tlog-proof) của từng bước
  timestamps/   các điểm kiểm tra của sổ cái và dấu thời gian RFC 3161
  trust/        khóa công khai của sổ cái và bên chứng kiến, chứng thư số, danh sách thu hồi
  META-INF/     chữ ký niêm phong XAdES cho toàn bộ các tệp
Cách kiểm chứng:
  1. Kiểm tra chữ ký niêm phong bằng phần mềm bất kỳ hỗ trợ ASiC-E và XAdES.
  2. Kiểm tra từng bằng chứng (khóa trong trust/ phải trùng với khóa đã công bố chính thức):
     python3 verify_receipt.py trust/axis.vkey evidence/TỆP.tlog-proof [GÓI]
     Chương trình này là tệp docs/verify_receipt.py trong mã nguồn của Trục.
  3. Kiểm tra dấu thời gian:
     openssl ts -verify -data timestamps/X.checkpoint -in timestamps/X.tsr -CAfile GỐC
  4. Để kiểm tra toàn bộ, chạy lệnh: axis evidence verify TỆP --key KHÓA

EVIDENCE FOR DOCUMENT {document}
Created at {at}

This archive can be verified without trusting the axis or its operator. It contains:
  packages/     exact copies of the packages, signed by the sending office
  attachments/  detached attachments, listed in index.json (large files are supplied separately)
  signatures/   signature reports for the PDF files (index.json) and the revocation data used
  evidence/     the ledger entry (.json) and inclusion proof (.tlog-proof) for each step
  timestamps/   ledger checkpoints and their RFC 3161 timestamps
  trust/        public keys of the ledger and its witnesses, certificates and CRLs
  META-INF/     the seal, a XAdES signature that covers every file
To verify the archive:
  1. Verify the seal with any program that supports ASiC-E and XAdES.
  2. Verify each proof (the key in trust/ must match the officially published key):
     python3 verify_receipt.py trust/axis.vkey evidence/FILE.tlog-proof [PACKAGE]
     The script is docs/verify_receipt.py in the source code of the axis.
  3. Verify the timestamps:
     openssl ts -verify -data timestamps/X.checkpoint -in timestamps/X.tsr -CAfile ROOTS
  4. To run all checks at once, use: axis evidence verify FILE --key KEY
"""
