#!/bin/sh
# Registers a test system with two offices in the trial installation started by "./run serve".
# Writes the files that a client needs to var/practice: an access token, each office's certificate
# and private key, the ledger's public key and two sample files.
set -eu
cd "$(dirname "$0")/.."
if [ -s var/practice/attachment.txt ]; then
    echo "var/practice already exists; to generate new keys, delete it and run this script again"
    exit 0
fi
if ! kill -0 "$(cat var/axis/serve.pid 2>/dev/null)" 2>/dev/null; then
    echo "the trial installation is not running; start it with ./run serve" >&2
    exit 3
fi
rm -rf var/practice # remove files left by a failed run
mkdir -p var/practice
# The commands print hints about steps that this script performs anyway, so their messages are
# shown only if a command fails.
exec 3>&2 2>var/log/practice.log
trap '[ $? = 0 ] || cat var/log/practice.log >&3' EXIT
cat > var/practice/offices.csv <<'END'
code,name,level
P01,Cơ quan gửi thử,central
P02,Cơ quan nhận thử,central
END
./run axis office import var/practice/offices.csv
./run axis system add practice --name "eOffice thử nghiệm"
./run axis system assign practice P01 P02
# Other offices depend on the CAs that are already trusted, including those of earlier runs. Each
# run's CA therefore has its own name and its own files.
ca=practice-$(date +%Y%m%d%H%M%S)-$$
./run axis cert init-ca var/practice/ca --name "$ca"
for kind in anchors intermediates crls; do
    for file in var/practice/ca/"$kind"/*; do
        cp "$file" "var/axis/certs/$kind/$ca-${file##*/}"
    done
done
./run axis cert issue var/practice/ca --name "Cơ quan gửi thử" --code P01
./run axis cert issue var/practice/ca --name "Cơ quan nhận thử" --code P02
./run axis cert register var/practice/ca/offices/P01.pem --office P01
./run axis cert register var/practice/ca/offices/P02.pem --office P02
for file in pem key; do
    mv "var/practice/ca/offices/P01.$file" "var/practice/sender.$file"
    mv "var/practice/ca/offices/P02.$file" "var/practice/receiver.$file"
done
./run axis system token new practice > var/practice/token.txt
./run axis ledger key > var/practice/axis.vkey
echo "Nội dung văn bản" > var/practice/letter.txt
seq 900000 > var/practice/attachment.txt # 6 MB
url=$(sed -n 's|.*listens on ||p' var/log/serve.log | tail -n 1)
echo "the files for your first client are in var/practice; the axis is available at $url"
