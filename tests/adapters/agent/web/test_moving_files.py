"""A page lists a document's files while the agent moves them."""

from adapters.agent.web.files import list_document_files


def test_a_file_that_is_moved_during_the_listing_is_left_out(tmp_path):
    class MovedPath(type(tmp_path)):
        def is_file(self):
            result = super().is_file()
            self.rename(tmp_path / "elsewhere")
            return result

    kept, moved = tmp_path / "a.pdf", MovedPath(tmp_path / "b.pdf")
    kept.touch()
    moved.touch()
    assert [file.name for file in list_document_files([kept, moved])] == ["a.pdf"]
