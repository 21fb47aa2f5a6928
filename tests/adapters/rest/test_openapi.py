"""The OpenAPI description has what a code generator and its user need."""

import json
import re

from jsonschema_rs import Draft202012Validator

from adapters.rest.app import build_openapi_document, build_operation_table
from adapters.rest.components import SCHEMA_NAMES
from tests.support.specification import read_exchanges

DOCUMENT = json.loads(json.dumps(build_openapi_document(build_operation_table())))
SCHEMAS = DOCUMENT["components"]["schemas"]
BODIES = [
    (operation["operationId"], media)
    for methods in DOCUMENT["paths"].values()
    for operation in methods.values()
    for body in (operation.get("requestBody", {}), *operation["responses"].values())
    for media in body.get("content", {}).values()
]


def test_every_property_has_a_sentence_and_every_body_a_schema():
    for name, schema in SCHEMAS.items():
        for key, field in schema.get("properties", {}).items():
            assert field["description"].endswith("."), (name, key)
            assert not {"anyOf", "default"} <= field.keys()  # generated Java would not compile
        assert "if" not in schema  # a generator would make it an untyped value
    assert all(media["schema"] for _, media in BODIES)


def test_a_former_name_is_a_deprecated_reference_that_nothing_uses():
    used = set(re.findall(r"#/components/schemas/(\w+)", json.dumps(DOCUMENT)))
    assert used == SCHEMAS.keys() - SCHEMA_NAMES.keys()
    for former, name in SCHEMA_NAMES.items():
        assert SCHEMAS[former] == {"$ref": f"#/components/schemas/{name}", "deprecated": True}


def test_the_main_operations_have_examples_that_fit_their_schemas():
    examples = [
        (name, media["schema"], example["value"])
        for name, media in BODIES
        for example in media.get("examples", {}).values()
    ]
    examples += [(name, m["schema"], m["example"]) for name, m in BODIES if "example" in m]
    for _, schema, value in examples:
        Draft202012Validator(DOCUMENT | schema).validate(value)
    main = {"composePackage", "submitPackage", "showPackage", "listMailbox", "confirmDelivery"}
    assert main <= {name for name, _, _ in examples}
    forms = [value for name, _, value in examples if name == "composePackage"]
    assert all(form in [exchange.form for exchange in read_exchanges()] for form in forms)
