// Checks the files that the reader selects: the whole container, its files, or attachments.

const CONTAINER_MARK = "mimetypeapplication/vnd.etsi.asic-e+zip"; // at offset 30
const MAX_SEAL_BYTES = 128 * 1024 * 1024;

/** The seal covers the page, so the page cannot hold its digest. The ledger key signs it instead. */
async function isOwnSeal(bytes, evidence) {
  const pageDigest = btoa(String.fromCharCode(...fromHex(evidence.digests.get(PAGE_PATH))));
  return (await evidence.key.hasSignedFile(SEAL_PATH, bytes)) && toText(bytes).includes(pageDigest);
}

/** Checks that a container has exactly the files of this evidence, and returns their digests. */
async function checkContainer(file, evidence, pace) {
  const entries = await listZipEntries(file);
  const total = entries.reduce((sum, entry) => sum + entry.length, 0);
  const missing = new Set([...evidence.digests.keys(), SEAL_PATH]);
  const reader = new ZipReader(file);
  let done = 0;
  for (const entry of entries) {
    ensure(missing.delete(entry.name), "badFile", entry.name);
    const stream = await reader.open(entry);
    if (entry.name === SEAL_PATH) {
      ensure(entry.length <= MAX_SEAL_BYTES, "badFile", entry.name);
      ensure(await isOwnSeal(await readBytes(new Response(stream)), evidence), "badFile", entry.name);
    } else {
      const digest = await hashStream(stream, (length) => pace((done + length) / total));
      ensure(digest === evidence.digests.get(entry.name), "badFile", entry.name);
    }
    done += entry.length;
  }
  ensure(missing.size === 0, "missingFile", [...missing][0]);
  return [...evidence.digests.values()];
}

/** Checks the selected files, and returns their digests. Throws if one is not part of the evidence. */
async function checkSelectedFiles(files, evidence, pace) {
  const attachments = evidence.packages.flatMap((item) => item.attachments);
  const known = new Set(evidence.digests.values());
  for (const item of [...evidence.packages, ...attachments]) known.add(item.sha256);
  const result = { digests: new Set(), hasContainer: false, count: files.length };
  for (const file of files) {
    try {
      const mark = String.fromCharCode(...(await readBytes(file.slice(30, 69))));
      const hash = () => hashStream(file.stream(), (length) => pace(length / file.size));
      // An attachment can be an ASiC container too.
      const isContainer = mark === CONTAINER_MARK
        && !(attachments.some((item) => item.size_bytes === file.size || item.file?.endsWith(`/${file.name}`))
          && known.has(await hash()));
      if (isContainer) {
        for (const digest of await checkContainer(file, evidence, pace)) result.digests.add(digest);
        result.hasContainer = true;
      } else if (SEAL_PATH.endsWith(`/${file.name}`) && file.size <= MAX_SEAL_BYTES) {
        ensure(await isOwnSeal(await readBytes(file), evidence), "badFile", file.name);
      } else {
        const digest = await hash();
        ensure(known.has(digest), "badFile", file.name);
        result.digests.add(digest);
      }
    } catch (error) {
      throw error instanceof EvidenceError ? error : new EvidenceError("badContainer", file.name);
    }
  }
  return result;
}
