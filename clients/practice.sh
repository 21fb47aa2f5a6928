#!/bin/sh
# Registers a test system with the offices P01 and P02 in the running trial installation or showcase,
# and an office P03 whose system never connects. Writes the files that a client needs to var/practice:
# the address of the axis, an access token, the certificates and private keys of P01 and P02, the
# ledger's public key and two sample files.
set -eu
cd "$(dirname "$0")/.."
home=$(./run where)
export AXIS_CONFIG="$home/axis.toml" AXIS_HOME="$home"

finish() {
    url=http://127.0.0.1:$(sed -n '/^\[gateway\]/,/^\[/s/^port = //p' "$home/running.toml")
    printf %s "$url" > var/practice/url.txt
    echo "the files for your first client are in var/practice; the axis is available at $url"
    exit 0
}

# The files of a failed run, or of another installation, are replaced.
if [ -s var/practice/url.txt ] && ./run axis ledger key 2>/dev/null | cmp -s - var/practice/axis.vkey; then
    echo "the offices are already registered; for new keys, delete var/practice and run this script again"
    finish
fi
rm -rf var/practice
mkdir -p var/practice
# The commands print hints about steps that this script performs anyway, so their messages are
# shown only if a command fails.
exec 3>&2 2>var/log/practice.log
trap '[ $? = 0 ] || cat var/log/practice.log >&3' EXIT
cat > var/practice/offices.csv <<'END'
code,name,level,phone
P01,Cơ quan gửi thử,central,
P02,Cơ quan nhận thử,central,
P03,Cơ quan mất kết nối,central,024 0000 0003
END
./run axis office import var/practice/offices.csv
./run axis system add practice --name "eOffice thử nghiệm"
./run axis system assign practice P01 P02
./run axis system add practice-offline --name "eOffice mất kết nối"
./run axis system assign practice-offline P03
# Other offices depend on the CAs that are already trusted, including those of earlier runs. Each
# run's CA therefore has its own name and its own files.
ca=practice-$(date +%Y%m%d%H%M%S)-$$
./run axis cert init-ca var/practice/ca --name "$ca"
for kind in anchors intermediates crls; do
    for file in var/practice/ca/"$kind"/*; do
        cp "$file" "$home/certs/$kind/$ca-${file##*/}"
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
finish
