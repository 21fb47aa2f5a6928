"""Commands and their arguments have names that people can read."""

from adapters.console.command_texts import get_command_title
from axis.trust.roles import REQUIRED_ROLES


def test_every_recorded_command_has_a_title_in_both_languages():
    for command in (*REQUIRED_ROLES, "admin approve", "admin refuse"):
        titles = {get_command_title(command, lang) for lang in ("vi", "en")}
        assert len(titles - {command}) == 2, command


def test_arguments_choose_between_the_forms_of_one_command():
    by_file = get_command_title("office import", "en", ["source"])
    by_hand = get_command_title("office import", "en", ["code", "name", "level", "kind"])
    assert by_file == get_command_title("office import", "en") != by_hand
