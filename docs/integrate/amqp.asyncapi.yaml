# *Written from the code; renew with `.venv/bin/python -m tests.project.pages`.*
asyncapi: 3.0.0
info:
  title: 'Document interconnection axis: the AMQP door'
  version: 1.0.0
  description: For systems that keep a connection open. Every system has a user and a virtual host
    of its own, both named `system.SYSTEM`; what stands in it is declared by the axis. See amqp.md
    for examples that run.
  license:
    name: Apache-2.0
defaultContentType: application/json
servers:
  axis:
    host: axis.example:5671
    pathname: /{account}
    protocol: amqps
    protocolVersion: 0.9.1
    variables:
      account:
        description: '`system.` and the system''s id, percent-encoded'
    security:
    - $ref: '#/components/securitySchemes/password'
    - $ref: '#/components/securitySchemes/certificate'
channels:
  submit:
    address: submit
    description: Packages to be relayed.
    messages:
      Package:
        $ref: '#/components/messages/Package'
      Reference:
        $ref: '#/components/messages/Reference'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  events:
    address: axis.events
    description: What became of them. Bound to axis.out under event.
    messages:
      Accepted:
        $ref: '#/components/messages/Accepted'
      Refused:
        $ref: '#/components/messages/Refused'
      RequestRefused:
        $ref: '#/components/messages/RequestRefused'
    bindings:
      amqp:
        is: queue
        queue:
          name: axis.events
          durable: true
  deliveries-express:
    address: axis.deliveries.express
    description: What waits for the system, express lane. Bound to axis.out under axis.deliveries.express.
    messages:
      Delivery:
        $ref: '#/components/messages/Delivery'
    bindings:
      amqp:
        is: queue
        queue:
          name: axis.deliveries.express
          durable: true
  deliveries-normal:
    address: axis.deliveries.normal
    description: What waits for the system, normal lane. Bound to axis.out under axis.deliveries.normal.
    messages:
      Delivery:
        $ref: '#/components/messages/Delivery'
    bindings:
      amqp:
        is: queue
        queue:
          name: axis.deliveries.normal
          durable: true
  request-fetch:
    address: request.fetch
    description: Asks for the bytes of a delivery; a large one is asked for piece by piece.
    messages:
      Fetch:
        $ref: '#/components/messages/Fetch'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  request-confirm:
    address: request.confirm
    description: Says that the system keeps what it fetched.
    messages:
      Confirm:
        $ref: '#/components/messages/Confirm'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  request-refuse:
    address: request.refuse
    description: Says that the system cannot take a delivery; what a clerk refuses is status 02 instead.
    messages:
      Refuse:
        $ref: '#/components/messages/Refuse'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  request-receipt:
    address: request.receipt
    description: Asks for the receipt of a package that the system sent.
    messages:
      Receipt:
        $ref: '#/components/messages/Receipt'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  answers:
    address: null
    description: 'RabbitMQ''s direct reply: consume amq.rabbitmq.reply-to without acknowledgement
      and name it in reply_to.'
    messages:
      Piece:
        $ref: '#/components/messages/Piece'
      Done:
        $ref: '#/components/messages/Done'
      Proof:
        $ref: '#/components/messages/Proof'
      RequestRefused:
        $ref: '#/components/messages/RequestRefused'
operations:
  submit:
    action: send
    channel:
      $ref: '#/channels/submit'
    summary: Submit a package; it is answered by an event, however long that takes.
    messages:
    - $ref: '#/channels/submit/messages/Package'
    - $ref: '#/channels/submit/messages/Reference'
  learn:
    action: receive
    channel:
      $ref: '#/channels/events'
    summary: 'Learn what became of packages: receipts and refusals.'
  take-express:
    action: receive
    channel:
      $ref: '#/channels/deliveries-express'
    summary: Learn of a delivery; acknowledge it when it is confirmed or refused.
  take-normal:
    action: receive
    channel:
      $ref: '#/channels/deliveries-normal'
    summary: Learn of a delivery; acknowledge it when it is confirmed or refused.
  request-fetch:
    action: send
    channel:
      $ref: '#/channels/request-fetch'
    summary: Asks for the bytes of a delivery; a large one is asked for piece by piece.
    reply:
      address:
        location: $message.header#/reply_to
      channel:
        $ref: '#/channels/answers'
      messages:
      - $ref: '#/channels/answers/messages/Piece'
      - $ref: '#/channels/answers/messages/RequestRefused'
  request-confirm:
    action: send
    channel:
      $ref: '#/channels/request-confirm'
    summary: Says that the system keeps what it fetched.
    reply:
      address:
        location: $message.header#/reply_to
      channel:
        $ref: '#/channels/answers'
      messages:
      - $ref: '#/channels/answers/messages/Done'
      - $ref: '#/channels/answers/messages/RequestRefused'
  request-refuse:
    action: send
    channel:
      $ref: '#/channels/request-refuse'
    summary: Says that the system cannot take a delivery; what a clerk refuses is status 02 instead.
    reply:
      address:
        location: $message.header#/reply_to
      channel:
        $ref: '#/channels/answers'
      messages:
      - $ref: '#/channels/answers/messages/Done'
      - $ref: '#/channels/answers/messages/RequestRefused'
  request-receipt:
    action: send
    channel:
      $ref: '#/channels/request-receipt'
    summary: Asks for the receipt of a package that the system sent.
    reply:
      address:
        location: $message.header#/reply_to
      channel:
        $ref: '#/channels/answers'
      messages:
      - $ref: '#/channels/answers/messages/Proof'
      - $ref: '#/channels/answers/messages/RequestRefused'
components:
  messages:
    Package:
      summary: A package as its exact bytes; the answer is an event.
      contentType: application/xml
      headers:
        type: object
        properties:
          sha256:
            type: string
            pattern: ^[0-9a-f]{64}$
            description: Optional; compared with the body
      payload:
        type: string
        format: binary
      correlationId:
        description: What the answer is named by; message_id where it is not set
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user of the connection. RabbitMQ refuses a message that names another;
            the door refuses one that names none.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: 'Empty: nothing is decompressed'
    Piece:
      summary: Bytes of a delivery; ask again until size_bytes are there.
      contentType: application/xml
      headers:
        type: object
        required:
        - delivery_id
        - package_id
        - sha256
        - size_bytes
        - offset
        properties:
          delivery_id:
            type: string
            format: uuid
          package_id:
            type: string
            format: uuid
          sha256:
            type: string
            description: Of the whole package
          size_bytes:
            type: integer
            description: Of the whole package
          offset:
            type: integer
      payload:
        type: string
        format: binary
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: piece
    Reference:
      summary: A submission whose bytes the system brought before, as a part through the HTTP door.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Reference'
      correlationId:
        description: What the answer is named by; message_id where it is not set
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user of the connection. RabbitMQ refuses a message that names another;
            the door refuses one that names none.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: 'Empty: nothing is decompressed'
    Fetch:
      summary: Asks for the bytes of a delivery; a large one is asked for piece by piece.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Fetch'
      correlationId:
        description: What the answer is named by; message_id where it is not set
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user of the connection. RabbitMQ refuses a message that names another;
            the door refuses one that names none.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: 'Empty: nothing is decompressed'
    Confirm:
      summary: Says that the system keeps what it fetched.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Confirm'
      correlationId:
        description: What the answer is named by; message_id where it is not set
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user of the connection. RabbitMQ refuses a message that names another;
            the door refuses one that names none.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: 'Empty: nothing is decompressed'
    Refuse:
      summary: Says that the system cannot take a delivery; what a clerk refuses is status 02 instead.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Refuse'
      correlationId:
        description: What the answer is named by; message_id where it is not set
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user of the connection. RabbitMQ refuses a message that names another;
            the door refuses one that names none.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: 'Empty: nothing is decompressed'
    Receipt:
      summary: Asks for the receipt of a package that the system sent.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Receipt'
      correlationId:
        description: What the answer is named by; message_id where it is not set
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user of the connection. RabbitMQ refuses a message that names another;
            the door refuses one that names none.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: 'Empty: nothing is decompressed'
    Delivery:
      summary: A package waits for an office of the system; ``request.fetch`` gives its bytes.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Delivery'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: delivery
    Accepted:
      summary: The axis has taken a package; from here it answers for it.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Accepted'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: accepted
    Refused:
      summary: A submission was not taken. ``package_id`` is null where the door itself said no.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Refused'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: refused
    RequestRefused:
      summary: A request could not be met; ``correlation_id`` says which.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/RequestRefused'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: request-refused
    Done:
      summary: A confirmation or refusal of a delivery is on record; the same again is no news.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Done'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: done
    Proof:
      summary: The receipt of a package, or null where the notary has not signed for it yet.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Proof'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: receipt
  schemas:
    Reference:
      title: Reference
      description: A submission whose bytes the system brought before, as a part through the HTTP
        door.
      type: object
      properties:
        sha256:
          description: SHA-256, lower-case hex
          type: string
          pattern: ^[0-9a-f]{64}$
        size_bytes:
          type: integer
          minimum: 1
      required:
      - sha256
      - size_bytes
      additionalProperties: false
    Fetch:
      title: Fetch
      description: Asks for the bytes of a delivery; a large one is asked for piece by piece.
      type: object
      properties:
        delivery_id:
          type: string
          format: uuid
        offset:
          description: Where the piece begins, in bytes
          type: integer
          minimum: 0
          default: 0
        part:
          description: 'content_id of an attachment that came apart; null: the package itself'
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - delivery_id
      additionalProperties: false
    Confirm:
      title: Confirm
      description: Says that the system keeps what it fetched.
      type: object
      properties:
        delivery_id:
          type: string
          format: uuid
      required:
      - delivery_id
      additionalProperties: false
    Refuse:
      title: Refuse
      description: Says that the system cannot take a delivery; what a clerk refuses is status 02
        instead.
      type: object
      properties:
        delivery_id:
          type: string
          format: uuid
        reason:
          type: string
          maxLength: 1000
          minLength: 1
      required:
      - delivery_id
      - reason
      additionalProperties: false
    Receipt:
      title: Receipt
      description: Asks for the receipt of a package that the system sent.
      type: object
      properties:
        package_id:
          type: string
          format: uuid
      required:
      - package_id
      additionalProperties: false
    Delivery:
      title: Delivery
      description: A package waits for an office of the system; ``request.fetch`` gives its bytes.
      type: object
      properties:
        type:
          enum:
          - delivery
        delivery_id:
          type: string
          format: uuid
        package_id:
          type: string
          format: uuid
        kind:
          description: 'Message type: document, status, or one declared'
          type: string
        sender:
          description: OrganId as written
          type: string
        address:
          description: OrganId as the sender wrote it
          type: string
        office_id:
          description: The office that is served
          type: string
        sha256:
          description: SHA-256, lower-case hex
          type: string
          pattern: ^[0-9a-f]{64}$
        size_bytes:
          type: integer
        priority_lane:
          enum:
          - express
          - normal
        routed_at:
          type: string
        document_id:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        sign:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        status_code:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        parts:
          type: array
          items:
            $ref: '#/components/schemas/Part'
          default: []
      required:
      - type
      - delivery_id
      - package_id
      - kind
      - sender
      - address
      - office_id
      - sha256
      - size_bytes
      - priority_lane
      - routed_at
    Part:
      title: Part
      description: An attachment that came apart from the package; request.fetch gives its bytes by
        ``part``.
      type: object
      properties:
        content_id:
          type: string
        sha256:
          description: SHA-256, lower-case hex
          type: string
          pattern: ^[0-9a-f]{64}$
        size_bytes:
          type: integer
        name:
          description: As signed; for people, never a path
          anyOf:
          - type: string
          - type: 'null'
          default: null
        content_type:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - content_id
      - sha256
      - size_bytes
    Accepted:
      title: Accepted
      description: The axis has taken a package; from here it answers for it.
      type: object
      properties:
        type:
          enum:
          - accepted
        package_id:
          type: string
          format: uuid
        sha256:
          description: SHA-256, lower-case hex
          type: string
          pattern: ^[0-9a-f]{64}$
        size_bytes:
          type: integer
        decided_at:
          type: string
        document_id:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        sign:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        receipt:
          description: 'C2SP tlog-proof; null where it is not signed for yet: request.receipt'
          anyOf:
          - type: string
          - type: 'null'
          default: null
        earlier_package_id:
          description: the sender's latest package before it with the same DocumentId
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
      required:
      - type
      - package_id
      - sha256
      - size_bytes
      - decided_at
    Refused:
      title: Refused
      description: A submission was not taken. ``package_id`` is null where the door itself said no.
      type: object
      properties:
        type:
          enum:
          - refused
        why:
          $ref: '#/components/schemas/Why'
        package_id:
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
        sha256:
          anyOf:
          - description: SHA-256, lower-case hex
            type: string
            pattern: ^[0-9a-f]{64}$
          - type: 'null'
          default: null
        size_bytes:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
        decided_at:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - type
      - why
    Why:
      title: Why
      description: 'A refusal: the code is for programs, the texts are for people.'
      type: object
      properties:
        code:
          type: string
        fault:
          description: 'input: correct it; outage: send again later; axis: tell the operator'
          enum:
          - axis
          - input
          - outage
        text:
          $ref: '#/components/schemas/Text'
        hint:
          $ref: '#/components/schemas/Text'
        place:
          anyOf:
          - $ref: '#/components/schemas/Place'
          - type: 'null'
          default: null
      required:
      - code
      - fault
      - text
      - hint
    Text:
      title: Text
      description: A sentence in both languages.
      type: object
      properties:
        en:
          type: string
        vi:
          type: string
      required:
      - en
      - vi
    Place:
      title: Place
      description: Where in the package the trouble stands.
      type: object
      properties:
        xpath:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        line:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
        column:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
      required: []
    RequestRefused:
      title: RequestRefused
      description: A request could not be met; ``correlation_id`` says which.
      type: object
      properties:
        type:
          enum:
          - request-refused
        request:
          type: string
        why:
          $ref: '#/components/schemas/Why'
      required:
      - type
      - request
      - why
    Done:
      title: Done
      description: A confirmation or refusal of a delivery is on record; the same again is no news.
      type: object
      properties:
        type:
          enum:
          - done
        delivery_id:
          type: string
          format: uuid
        state:
          type: string
      required:
      - type
      - delivery_id
      - state
    Proof:
      title: Proof
      description: The receipt of a package, or null where the notary has not signed for it yet.
      type: object
      properties:
        type:
          enum:
          - receipt
        package_id:
          type: string
          format: uuid
        receipt:
          anyOf:
          - type: string
          - type: 'null'
      required:
      - type
      - package_id
      - receipt
  securitySchemes:
    password:
      type: userPassword
      description: SASL PLAIN, over TLS
    certificate:
      type: X509
      description: 'SASL EXTERNAL: the common name is the name of the user'
