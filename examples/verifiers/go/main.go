// Reads what the axis wrote with code that shares nothing with ours: golang.org/x/mod/sumdb/note and
// tlog, which Go's checksum database runs on, and github.com/transparency-dev/formats.
//
//	reader FOLDER VERIFIER-KEY [WITNESS-KEY...]
//	reader RECEIPT.tlog-proof VERIFIER-KEY [WITNESS-KEY...]
//
// A key is given as its line or as a file, of which the first line counts. Text files may be saved
// as Windows saves them.
//
// Of a log it checks the note's signature, that each witness named has cosigned it, the tiles up to
// the root, the place of every entry, and that the log grew from every smaller size that is a
// multiple of STEP; of a receipt, the same signatures and the place of its entry.
package main

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	fnote "github.com/transparency-dev/formats/note"
	"github.com/transparency-dev/formats/proof"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

const height, step = 8, 61

type folder string

func (f folder) Height() int { return height }

func (f folder) SaveTiles([]tlog.Tile, [][]byte) {}

func (f folder) ReadTiles(tiles []tlog.Tile) ([][]byte, error) {
	var all [][]byte
	for _, tile := range tiles {
		data, err := os.ReadFile(filepath.Join(string(f), tilePath(tile)))
		if err != nil {
			full := tile
			full.W = 1 << height
			data, err = os.ReadFile(filepath.Join(string(f), tilePath(full)))
			if err != nil {
				return nil, err
			}
			data = data[:tile.W*tlog.HashSize]
		}
		all = append(all, data)
	}
	return all, nil
}

// tilePath is that of the checksum database without the height, as C2SP tlog-tiles has it.
func tilePath(tile tlog.Tile) string {
	return "tile/" + strings.TrimPrefix(tile.Path(), fmt.Sprintf("tile/%d/", height))
}

func entries(root string, size int64) ([][]byte, error) {
	var all [][]byte
	for n := int64(0); n*256 < size; n++ {
		width := int(min(size-n*256, 256))
		path := tilePath(tlog.Tile{H: height, L: 0, N: n, W: width})
		data, err := os.ReadFile(filepath.Join(root, strings.Replace(path, "tile/0/", "tile/entries/", 1)))
		if err != nil {
			return nil, err
		}
		for len(data) >= 2 {
			end := 2 + int(binary.BigEndian.Uint16(data))
			all = append(all, data[2:end])
			data = data[end:]
		}
	}
	return all, nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// The em dash of a signature line, as PowerShell misreads it in the code pages 437, 850 and 1252 or
// 1258, and as the last two encode it.
var dashes = strings.NewReplacer("\nΓÇö ", "\n— ", "\nÔÇö ", "\n— ", "\nâ€” ", "\n— ", "\n\x97 ", "\n— ")

// readText returns the text of a file as it was before an editor or PowerShell saved it.
func readText(name string) []byte {
	content, err := os.ReadFile(name)
	check(err)
	var order binary.ByteOrder
	if bytes.HasPrefix(content, []byte{0xff, 0xfe}) || bytes.IndexByte(content, 0) == 1 {
		order = binary.LittleEndian
	} else if bytes.HasPrefix(content, []byte{0xfe, 0xff}) || bytes.IndexByte(content, 0) == 0 {
		order = binary.BigEndian
	}
	text := string(content)
	if order != nil && len(content)%2 == 0 {
		units := make([]uint16, len(content)/2)
		check(binary.Read(bytes.NewReader(content), order, units))
		text = string(utf16.Decode(units))
	}
	text = regexp.MustCompile(`\r+\n`).ReplaceAllString(strings.TrimPrefix(text, "\ufeff"), "\n")
	return []byte(strings.TrimRight(dashes.Replace(text), "\r\n") + "\n")
}

// readKey returns the first line of a key file, or of the argument if it is not a file.
func readKey(key string) string {
	if _, err := os.Stat(key); err == nil {
		key = string(readText(key))
	}
	line, _, _ := strings.Cut(strings.TrimPrefix(key, "\ufeff"), "\n")
	if strings.Count(line, "+") < 2 {
		log.Fatalf("%q is neither a key file nor name+id+base64", line)
	}
	return strings.TrimSpace(line)
}

// rename returns the published key under the name of another year or segment of the same ledger.
func rename(key, origin string) string {
	parts := strings.SplitN(key, "+", 3)
	public, err := base64.StdEncoding.DecodeString(parts[2])
	check(err)
	if path.Dir(parts[0]) != path.Dir(origin) {
		return key
	}
	renamed, err := note.NewEd25519VerifierKey(origin, public[1:])
	check(err)
	return renamed
}

// openCheckpoint demands the log's signature and one of each witness.
func openCheckpoint(signed []byte, keys []string) (string, tlog.Tree) {
	verifier, err := note.NewVerifier(rename(keys[0], strings.SplitN(string(signed), "\n", 2)[0]))
	check(err)
	all := []note.Verifier{verifier}
	for _, key := range keys[1:] {
		witness, err := fnote.NewVerifierForCosignatureV1(key)
		check(err)
		all = append(all, witness)
	}
	opened, err := note.Open(signed, note.VerifierList(all...))
	check(err)
	for _, due := range all {
		if !slices.ContainsFunc(opened.Sigs, func(s note.Signature) bool {
			return s.Name == due.Name() && s.Hash == due.KeyHash()
		}) {
			log.Fatalf("%s has not signed", due.Name())
		}
	}
	lines := strings.Split(opened.Text, "\n")
	size, err := strconv.ParseInt(lines[1], 10, 64)
	check(err)
	hash, err := tlog.ParseHash(lines[2])
	check(err)
	return lines[0], tlog.Tree{N: size, Hash: hash}
}

func checkReceipt(content []byte, keys []string) {
	var receipt proof.TLogProof
	check(receipt.Unmarshal(content))
	origin, tree := openCheckpoint(receipt.Checkpoint, keys)
	var extra struct {
		Entry string `json:"entry"`
	}
	check(json.Unmarshal(receipt.ExtraData, &extra))
	var path tlog.RecordProof
	for _, hash := range receipt.Hashes {
		path = append(path, tlog.Hash(hash))
	}
	leaf := tlog.RecordHash([]byte(extra.Entry))
	check(tlog.CheckRecord(path, tree.N, tree.Hash, int64(receipt.Index), leaf))
	fmt.Println(origin, tree.N, receipt.Index)
}

func checkLog(root string, keys []string) {
	origin, tree := openCheckpoint(readText(filepath.Join(root, "checkpoint")), keys)
	size, hash := tree.N, tree.Hash
	reader := tlog.TileHashReader(tree, folder(root))
	all, err := entries(root, size)
	check(err)
	if int64(len(all)) != size {
		log.Fatalf("%d entries in a log of %d", len(all), size)
	}
	for index, entry := range all {
		path, err := tlog.ProveRecord(size, int64(index), reader)
		check(err)
		check(tlog.CheckRecord(path, size, hash, int64(index), tlog.RecordHash(entry)))
	}
	for old := int64(step); old < size; old += step {
		growth, err := tlog.ProveTree(size, old, reader)
		check(err)
		was, err := tlog.TreeHash(old, reader)
		check(err)
		check(tlog.CheckTree(growth, size, hash, old, was))
	}
	fmt.Println(origin, size)
}

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: reader FOLDER|RECEIPT VERIFIER-KEY [WITNESS-KEY...]")
		os.Exit(2)
	}
	what, keys := os.Args[1], os.Args[2:]
	for index, key := range keys {
		keys[index] = readKey(key)
	}
	if info, err := os.Stat(what); err == nil && !info.IsDir() {
		checkReceipt(readText(what), keys)
		return
	}
	checkLog(what, keys)
}
