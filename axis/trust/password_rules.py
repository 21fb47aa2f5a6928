"""Decide whether a password that a person has chosen is too easy to guess."""

from __future__ import annotations

import math
import re
import threading
from collections.abc import Iterable
from typing import Final
from unicodedata import normalize

from axis.formats.spelling import fold_diacritics

#: The number of guesses from which zxcvbn gives its highest score.
_MIN_GUESSES: Final = 10**10
#: Only this many characters are rated, because zxcvbn can take seconds for more.
_RATED_LENGTH: Final = 40
#: The minimum number of guesses for a word of a passphrase, however frequent it is.
_PASSPHRASE_WORD_GUESSES: Final = 500
_UNSHIFTED_DIGITS: Final = str.maketrans("!@#$%^&*()", "1234567890")
#: zxcvbn keeps the caller's words in a global variable.
_ESTIMATOR_LOCK: Final = threading.Lock()

#: zxcvbn knows only English, so these add Vietnamese phrases, office terms, places and names.
_LOCAL_WORDS: Final = """
matkhau matkhaumoi matma maatjkhaaur cuatoi vietnam admin axis console dangnhap taikhoan baomat
anhyeuem emyeuanh yeuem yeuanh toiyeu maiyeu maimai nhieulam tinhyeu anhnhoem emnhoanh voyeu
chongyeu conyeu giadinh hanhphuc mayman thanhcong binhan xinchao khongbiet khongco khongnho
deptrai xinhdep vodich muonnam bacho mothaiba bonnamsau baytamchin chucmungnammoi doclaptudo
doclaptudohanhphuc
conghoaxahoichunghia quantri quantrivien hethong vanthu vanban vanphong congvan truc lienthong
ubnd hdnd uyban nhandan chinhphu quocgia thanhpho canbo congchuc chuyenvien lanhdao chutich motcua
dichvucong chuyendoiso cntt congnghe thongtin eoffice ioffice vnpt viettel
hanoi saigon hochiminh tphcm haiphong danang cantho hue angiang bacninh camau caobang daklak
dienbien dongnai dongthap gialai hatinh hungyen khanhhoa laichau lamdong langson laocai nghean
ninhbinh phutho quangngai quangninh quangtri sonla tayninh thainguyen thanhhoa tuyenquang vinhlong
binhduong haiduong namdinh thaibinh quangnam vungtau nhatrang dalat
bacgiang backan baclieu baria bentre binhdinh binhphuoc binhthuan daknong hagiang hanam hatay
haugiang hoabinh kiengiang kontum longan ninhthuan phuyen quangbinh soctrang thuathienhue
tiengiang travinh vinhphuc yenbai
nguyen nguyenvan nguyenthi tranvan tranthi levan lethi phamvan phamthi hoang huynh duong truong
thanh phuong huong trang trung cuong quang khanh tuan minh ngoc linh dung thuy thao hieu
"""


def is_guessable_password(password: str, names: Iterable[str] = ()) -> bool:
    """Return whether a password is little more than common words, patterns and ``names``.

    ``names`` are texts that an attacker knows, such as the names of the account and the axis.
    """
    from zxcvbn import zxcvbn  # its dictionaries are large, and most processes never need them

    words = [*_LOCAL_WORDS.split(), *map(str, range(2020, 2050))]  # its own years end in 2019
    for name in names:
        parts = fold_diacritics(name).split()[:16]
        runs = ("".join(parts[start:end]) for end in range(len(parts) + 1) for start in range(end))
        words = [*runs, *words]
    text = normalize("NFKC", password)[:256].lower()
    if repeated := re.fullmatch(r"(.+?)\1+(.{0,3})", text, re.DOTALL):
        text = repeated[1] + repeated[2]
    text = text[:_RATED_LENGTH]
    folded = fold_diacritics(text).split()
    bare = "".join(folded)
    word_guesses = _PASSPHRASE_WORD_GUESSES if bare.isalpha() and len(set(folded)) > 2 else 1
    separators = len(re.findall(r"[^\w ]|_", text)) + min(text.count(" "), 4)
    # Other spellings reveal the patterns behind the Shift key, diacritics and separators.
    spellings = {text.translate(_UNSHIFTED_DIGITS): 100, bare: 10**separators, text: 1}
    for spelling, factor in spellings.items():
        with _ESTIMATOR_LOCK:
            found = zxcvbn(spelling[:_RATED_LENGTH], words)["sequence"] if spelling else []
        # zxcvbn's own total adds a bonus that lets any four trivial parts pass.
        guesses = math.factorial(len(found)) * math.prod(
            max(int(part["guesses"]), word_guesses if "rank" in part else 1) for part in found
        )
        if guesses * factor < _MIN_GUESSES:
            return True
    return False
