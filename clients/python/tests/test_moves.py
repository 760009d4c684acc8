"""M10: the rules of folders follow a tree, and M7: a refused file fails alone."""

import shutil
import tempfile
import unittest
from pathlib import Path

from granary_client import Granary, v1
from granary_client.errors import AddFailed

from .server import WIRE, granary


class Moves(unittest.TestCase):
    def test_an_editor_does_not_publish_a_copied_tree(self) -> None:
        home = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, home)
        for name in "board/pay.md", "open/leave.md", "open/travel.md":
            file = home / "one" / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(f"The text of {name}.")

        admin = granary()
        self.addCleanup(admin.delete_kb, "moves")
        admin.create_kb("moves").add(home / "one")
        rule = v1.AccessRule(allow=[v1.AllowList(principals=["user:ann"])])
        restrict = v1.SetFolderAccessRequest(knowledge_base="moves", folder=str(home / "one/board"), access=rule)
        admin.api.access_rule.set_folder_access(restrict)
        key = admin.api.access.create_api_key(v1.CreateApiKeyRequest(display_name="job", grants=[v1.AccessGrant(role="editor")]))

        shutil.copytree(home / "one", home / "two")
        with self.assertRaises(AddFailed) as failed:
            Granary(WIRE, key.secret).kb("moves").add(home / "two", concurrency=1)
        self.assertEqual(list(failed.exception.failures), [str(home / "two/board/pay.md")])
        self.assertEqual(len(failed.exception.added), 2)
