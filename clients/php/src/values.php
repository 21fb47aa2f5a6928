<?php

declare(strict_types=1);

namespace Axis\Client;

/** One office to which a package goes, and how far it got. */
final readonly class Recipient
{
    public string $address; // the office's code as the sender wrote it
    public string $state; // routed, fetched, confirmed, recalled …
    public ?string $statusCode; // what the office last reported: 01 … 16

    public function __construct(array $json)
    {
        $this->address = $json['address'];
        $this->state = $json['state'];
        $this->statusCode = $json['status_code'] ?? null;
    }
}

/** A package that was sent, and the axis's verdict on it. */
final readonly class Submission
{
    public ?string $packageId;
    public string $state; // waiting, accepted or refused
    public string $sha256; // of the bytes that were sent, in hex
    public ?string $sign; // number and notation of the document, such as 7816/VPCP-TTĐT
    public ?string $documentId;
    /** @var list<Recipient> with more than 100 of them only verdict() lists them */
    public array $recipients;
    public ?AxisException $refusal;

    public function __construct(array $json, ?AxisException $refusal = null)
    {
        $this->packageId = $json['package_id'] ?? null;
        $this->state = $json['state'];
        $this->sha256 = $json['sha256'];
        $this->sign = $json['sign'] ?? null;
        $this->documentId = $json['document_id'] ?? null;
        $this->recipients = array_map(fn (array $one) => new Recipient($one), $json['recipients'] ?? []);
        $this->refusal = isset($json['refusal']) ? AxisException::of(422, $json['refusal']) : $refusal;
    }
}

/** A package that waits for one of our offices. Recognise it by its id: it may be offered again. */
final readonly class Delivery
{
    public string $deliveryId;
    public string $packageId;
    public string $address; // our office, by the code that the sender wrote
    public string $office; // the code that our office has now
    public string $from; // the sender's code
    public string $kind; // document, status or another type
    public ?string $businessType; // what a document does: new, recall, update or replace
    public ?string $weak; // the weakness of the package's signature, such as legacy-unsigned
    public ?string $sign;
    public ?string $subject;
    public ?string $documentId;
    public ?string $statusCode; // what a status package says: 01 … 16
    public string $sha256;
    public int $sizeBytes;

    public function __construct(array $json)
    {
        $this->deliveryId = $json['delivery_id'];
        $this->packageId = $json['package_id'];
        $this->address = $json['address'];
        $this->office = $json['office'] ?? $json['address'];
        $this->from = $json['from'];
        $this->kind = $json['kind'];
        $this->businessType = $json['business_type'] ?? null;
        $this->weak = $json['weak'] ?? null;
        $this->sign = $json['sign'];
        $this->subject = $json['subject'];
        $this->documentId = $json['document_id'];
        $this->statusCode = $json['status_code'];
        $this->sha256 = $json['sha256'];
        $this->sizeBytes = $json['size_bytes'];
    }
}

/** A fetched package: the bytes that the axis holds, compared with their digests. */
final readonly class Received
{
    /** @param array<string, string> $parts files of attachments that came apart, by ContentId */
    public function __construct(public Delivery $delivery, public string $file, public array $parts)
    {
    }
}

/** The fields of a package. Those that its kind does not have are null or empty. Dates are yyyy-mm-dd. */
final readonly class Document
{
    public NamedOffice $sender;
    /** @var list<NamedOffice> */
    public array $recipients;
    public ?string $kind;
    public ?string $businessType;
    public ?string $weak; // the weakness of the package's signature, such as legacy-unsigned
    public ?string $documentId;
    public ?string $sign;
    public ?string $issuedOn;
    public ?string $typeName;
    public ?string $subject;
    public ?string $content;
    public ?string $signer;
    public ?string $position;
    public ?string $dueOn;
    public ?string $reason;
    public ?string $statusCode;
    public int $priority; // from 0 (normal) to 4 (most urgent)
    /** @var list<array<string, ?string>> the earlier documents that it answers, changes or reports on, as in a form */
    public array $about;
    /** @var list<string> the offices that an update adds */
    public array $added;
    /** @var list<string> */
    public array $removed;
    /** @var list<Attachment> */
    public array $attachments;

    public function __construct(array $json, string $folder)
    {
        $this->sender = new NamedOffice($json['sender']['code'], $json['sender']['name']);
        $this->recipients = array_map(fn (array $to) => new NamedOffice($to['code'], $to['name']), $json['recipients']);
        $this->kind = $json['kind'];
        $this->businessType = $json['business_type'];
        $this->weak = $json['weak'] ?? null;
        $this->documentId = $json['document_id'];
        $this->sign = $json['sign'];
        $this->issuedOn = $json['issued_on'];
        $this->typeName = $json['type_name'];
        $this->subject = $json['subject'];
        $this->content = $json['content'];
        $this->signer = $json['signer'];
        $this->position = $json['position'];
        $this->dueOn = $json['due_on'];
        $this->reason = $json['reason'];
        $this->statusCode = $json['status_code'];
        $this->priority = $json['priority'];
        $this->about = $json['about'];
        $this->added = $json['added'];
        $this->removed = $json['removed'];
        $this->attachments = array_map(fn (array $file) => new Attachment($file, $folder), $json['attachments']);
    }
}

/** An office or address group in a package. */
final readonly class NamedOffice
{
    public function __construct(public string $code, public ?string $name)
    {
    }
}

/** An attachment that was saved as a plain file. */
final readonly class Attachment
{
    public ?string $name; // as the sender wrote it
    public string $file; // where it was saved
    public string $sha256;
    public int $sizeBytes;
    public ?string $status; // valid, invalid, unsigned, indeterminate or pending; null if it is not a PDF
    /** @var list<?string> the names in the PDF file's signatures; rely on them only if the status is valid */
    public array $signers;

    public function __construct(array $json, string $folder)
    {
        $this->name = $json['name'];
        $this->file = "$folder/" . basename($json['file_name']);
        $this->sha256 = $json['sha256'];
        $this->sizeBytes = $json['size_bytes'];
        $this->status = $json['report']['status'] ?? null;
        $this->signers = array_column($json['report']['signatures'] ?? [], 'signer');
    }
}

/** The axis's signed proof of one step. Keep `proof`: `axis receipt verify` reads it. */
final readonly class Receipt
{
    public string $event; // a URI of ETSI EN 319 522
    public string $time;
    public ?string $deliveryId;
    public ?string $proof;

    public function __construct(array $json)
    {
        $this->event = $json['event'];
        $this->time = $json['time'];
        $this->deliveryId = $json['delivery_id'];
        $this->proof = $json['receipt'];
    }
}

/** An office of the directory. */
final readonly class Office
{
    public string $officeId; // never changes, whatever happens to the code
    public string $code;
    public string $name;
    public string $level;
    public ?string $parent; // code of the office above it
    public string $state; // withdrawn: forget the office

    public function __construct(array $json)
    {
        $this->officeId = $json['office_id'];
        $this->code = $json['code'] ?? '';
        $this->name = $json['name'] ?? '';
        $this->level = $json['level'] ?? '';
        $this->parent = $json['parent'] ?? null;
        $this->state = $json['state'];
    }
}

/** All offices, or those that changed. Keep `version` and ask with it next time. */
final readonly class OfficeList
{
    /** @param list<Office> $items */
    public function __construct(public array $items, public int $version)
    {
    }
}

/** What the axis has lost in restores from a backup. */
final readonly class Recovery
{
    public bool $isStopped;
    /** @var list<array{log: int, since: string, until: string, is_repaired: bool}> oldest first */
    public array $gaps;
    /** @var list<string> the IDs of our packages whose content is lost; submit their bytes again */
    public array $missing;

    public function __construct(array $json)
    {
        $this->isStopped = $json['is_stopped'] ?? false;
        $this->gaps = $json['gaps'] ?? [];
        $this->missing = array_column($json['missing'] ?? [], 'package_id');
    }
}
