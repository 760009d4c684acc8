import asyncio
import inspect
import json
import socket
import tempfile
import unittest
import zipfile
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from unittest import mock

from granary_client import Granary, GranaryError, errors, record, v1
from granary_client._sources import NO_TEXT, escape, is_skipped, normalize, stable_id

from .server import WIRE, async_granary, fail, granary

NAMES = Path(__file__).parents[3] / "client" / "sources" / "testdata" / "names.json"


class Names(unittest.TestCase):
    def test_documents_are_called_as_the_command_line_calls_them(self) -> None:
        names = json.loads(NAMES.read_text("utf-8"))
        self.assertEqual({name: stable_id(name) for name in names["ids"]}, names["ids"])
        self.assertEqual({path: escape(path.encode()) for path in names["paths"]}, names["paths"])
        self.assertEqual(sorted(NO_TEXT), names["unsupported"])
        self.assertEqual([name for name in names["system"] + names["ordinary"] if is_skipped(name)], names["system"])
        for file in names["files"]:
            raw = bytes.fromhex(file["hex"])
            self.assertEqual((normalize(raw.decode("utf-8", "surrogateescape")), escape(raw)), (file["name"], file["escaped"]))


class Messages(unittest.TestCase):
    def test_json_and_back_is_the_same(self) -> None:
        request = v1.SetRoleBindingRequest(binding=v1.RoleBinding(subject="jane@example.com"))
        self.assertEqual(v1.SetRoleBindingRequest.from_json(request.to_json()), request)
        spec = v1.DocumentSpec(
            metadata={"a_b": "c_d"},
            typed_metadata={
                "n": v1.MetadataValue(number=0.0),
                "t": v1.MetadataValue(time=datetime(2027, 1, 1, tzinfo=timezone.utc)),
            },
            ttl=timedelta(days=1, microseconds=5),
        )
        data = spec.to_json()
        self.assertEqual(data["typedMetadata"], {"n": {"number": 0.0}, "t": {"time": "2027-01-01T00:00:00Z"}})
        self.assertEqual(data["ttl"], "86400.000005s")
        self.assertEqual(v1.DocumentSpec.from_json(data), spec)

    def test_what_newer_servers_say_is_borne(self) -> None:
        document = v1.Document.from_json({"state": "DOCUMENT_STATE_SLEEPING", "mood": "good", "version": "9007199254740993"})
        self.assertEqual((document.state, document.version), ("DOCUMENT_STATE_SLEEPING", 9007199254740993))


class Client(unittest.TestCase):
    def setUp(self) -> None:
        self.granary = granary()
        self.addCleanup(self.granary.close)
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def test_small_files_share_a_call_p18(self) -> None:
        kb = self.granary.create_kb("small-files")
        for n in range(12):
            (self.folder / f"{n:02}.txt").write_text(f"Note {n}.")
        (self.folder / "large.txt").write_text("word" + " " * 300_000)

        with mock.patch.object(kb, "_add", wraps=kb._add) as alone:
            added = kb.add(self.folder, metadata={"team": "ops"})
            again = kb.add(self.folder)
        self.assertEqual([call.args[0].name for call in alone.call_args_list], ["large.txt"] * 2)
        self.assertEqual([one.document.display_name for one in added], [Path(one.source).name for one in added])
        self.assertEqual([(one.duplicate, one.document.metadata) for one in again], [(True, {"team": "ops"})] * 13)

    def test_integers_keep_their_digits_c5(self) -> None:
        kb = self.granary.create_kb("integers")
        owners = {"mine": 1234567890123456789, "theirs": 1234567890123456700, "lowest": -(2**63), "highest": 2**64 - 1}
        for name, owner in owners.items():
            kb.add_text(f"contract {name}", name=name, wait=True, metadata={"owner": owner, "column": Decimal(owner)})
        for name, owner in owners.items():
            [hit] = kb.search("contract", filter=f"metadata.owner = {owner} AND metadata.column = {owner}")
            self.assertEqual((hit.display_name, hit.typed_metadata["owner"].number), (name, owner))
        self.assertEqual(v1.MetadataValue(number=2**63 - 1).to_json(), {"number": 2**63 - 1})
        with self.assertRaisesRegex(errors.InvalidArgument, "cannot be stored exactly"):
            kb.add_text("contract", metadata={"owner": 2**64 + 1})

    def test_several_knowledge_bases_dates_and_pages_l5(self) -> None:
        day, midnight = date(2024, 3, 14), datetime(2024, 3, 14, tzinfo=timezone.utc)
        for side in ("left", "right"):
            kb = self.granary.create_kb(side)
            added = kb.add_text("The pump leaks.", id="pump", date=day, metadata={"due": day}, wait=True)
            self.assertEqual((added.document.id, added.document.document_time), ("pump", midnight))
        kbs = {"left": 1, "right": 2}
        first = self.granary.search(kbs, "pump", page_size=1, recency_weight=0.5)
        second = self.granary.search(kbs, "pump", page_size=1, page_token=first.next_page_token)
        self.assertEqual([hit.knowledge_base_id for hit in [*first, *second]], ["right", "left"])
        self.assertEqual((first[0].typed_metadata["due"].time, second.next_page_token), (midnight, ""))
        grouped = self.granary.kb("left").search("pump", group_by="due", popularity_field="sales")
        self.assertEqual((grouped[0].group[:10], grouped.unknown_keys[0].key), ("2024-03-14", "sales"))

    def test_lists_facets_suggestions_and_own_chunks_l5(self) -> None:
        kb = self.granary.create_kb("facets")
        chunk = v1.SourceChunk(text="Book trains.", headings=["Transport"], page=2)
        kb.add_chunks([chunk, "Keep receipts."], id="travel", wait=True, metadata={"tags": ["ops", 2**63 - 1]})
        kb.add_text("Deploy on trains.", id="deploy", wait=True, metadata={"tags": ("devops",)})
        hit = kb.search("trains", filter='metadata.tags = "ops"').hits[0]
        self.assertEqual((hit.text, hit.page, hit.metadata["tags"]), ("Book trains.", 2, '["ops",9223372036854775807]'))
        self.assertEqual([one.text for one in kb.suggest("trans")], ["Transport"])
        self.assertEqual([one.value for one in kb.facets("metadata.tags", value_prefix="d").facets[0].values], ["devops"])
        self.assertEqual([one.display_name for one in kb.documents(order_by="name")], ["deploy", "travel"])

    def test_a_results_page_is_sorted_and_counted_l7(self) -> None:
        kb = self.granary.create_kb("results")
        for name, brand, price in (("a", "Norvik", 30), ("b", "Norvik", 10), ("c", "Tindra", 20)):
            kb.add_text("A kettle.", id=name, wait=True, metadata={"brand": brand, "price": price})

        brands = v1.FacetRequest(field="metadata.brand", selected=["Norvik"])
        page = kb.search("", sort="metadata.price", facets=[brands, "metadata.price"], offset=1)
        self.assertEqual([hit.metadata["price"] for hit in page], ["30"])
        self.assertEqual([one.count for one in page.facets[0].values], [2, 1])
        self.assertEqual((page.facets[1].min, page.facets[1].max), ("10", "30"))

        cheapest = kb.search("", sort="metadata.price", fields="metadata.price")[0]
        self.assertEqual((cheapest.text, dict(cheapest.metadata)), ("", {"price": "10"}))

        total = self.granary.search(["results"], "kettle lamp", matching=v1.Matching.ANY_WORD).total
        self.assertEqual(total and total.count, 3)

    def test_records_with_own_vectors_n5(self) -> None:
        kb = self.granary.create_kb("records", model="external:m/2")
        bad = [record(i, "x", vector=[float("nan"), 1], metadata={f"k{n}": n for n in range(60)}) for i in range(1001)]
        results = kb.upsert([*bad, record("a", "Rye.", vector=[1, 0], metadata={"tons": 7, "old": True})])
        self.assertEqual([one.reason for one in results], ["VECTOR_INVALID"] * 1001 + [""])
        results = kb.update_metadata({"a": {"tons": 8, "old": None}, "gone": {}})
        self.assertEqual([one.reason for one in results], ["", "DOCUMENT_NOT_FOUND"])
        self.assertEqual(kb.document("a").metadata, {"tons": "8"})
        kb.add_chunks([v1.SourceChunk(text="Oats.", vector=[0, 1])], id="b", wait=True)
        self.assertEqual(kb.search("grain", vector=[0, 1]).hits[0].text, "Oats.")

    def test_records_are_dicts_and_ids_are_lists(self) -> None:
        kb = self.granary.create_kb("dicts")
        metadata = {"by": {"name": "Ann", "age": 3}, "parts": [{"n": 1}], "note": None}
        results = kb.upsert([{"id": n, "text": "Rye.", "metadata": metadata} for n in (5, 6, 7, 8)] + [{"text": "No id."}])
        self.assertEqual([one.reason for one in results], ["", "", "", "", "REQUEST_INVALID"])
        kb.update_metadata({"8": {"by": {"age": None}}})
        self.assertEqual(kb.document("8").metadata, {"by.name": "Ann", "parts": '[{"n":1}]'})
        with self.assertRaisesRegex(TypeError, 'no key "alow"'):
            kb.upsert([{"id": 9, "text": "Secret.", "alow": ["user:ann"]}])

        kb.remove(["5", 6], "7")
        left = [one.display_name for one in kb.documents() if one.state != v1.DocumentState.DELETING]
        self.assertEqual(left, ["8"])

    def test_search_takes_every_field_of_its_request(self) -> None:
        kb = self.granary.create_kb("options")
        fields = set(vars(v1.SearchRequest())) - {"knowledge_base", "knowledge_bases"}
        for search in (kb.search, self.granary.search):
            self.assertEqual(fields - set(inspect.signature(search).parameters), set())

        kb.add_text("Kettles boil water.", wait=True)
        self.assertIsNotNone(kb.search("kettles", explain=True).explain)

    def test_an_access_rule_hides_a_document(self) -> None:
        kb = self.granary.create_kb("rules")
        kb.add_text("The salary bands.", id="pay", allow=["group:ops"], deny=["user:u42"], wait=True)
        found = [len(kb.search("salary", as_user=user, as_groups=["ops"]).hits) for user in ("u17", "u42")]
        self.assertEqual(found, [1, 0])
        self.assertEqual(kb.explain_access("pay", "u42", ["ops"]).denied_by, ["user:u42"])
        kb.set_access("pay", allow=[])
        self.assertFalse(kb.explain_access("pay", "u17", ["ops"]).visible)
        self.assertIsNone(kb.set_access("pay").access)

    def test_an_archive_is_awaited_with_its_members(self) -> None:
        kb = self.granary.create_kb("archive")
        with zipfile.ZipFile(self.folder / "export.zip", "w") as export:
            export.writestr("stock.csv", "Item,Price\nLamp,3\n")
            export.writestr("broken.json", "{")
        with self.assertRaisesRegex(errors.AddFailed, "broken.json"):
            kb.add(self.folder / "export.zip", wait=True)
        stock, _ = kb.members(next(iter(kb.documents())).name)
        self.assertEqual(kb.markdown(stock.name), "| Item | Price |\n| --- | --- |\n| Lamp | 3 |")

    def test_a_folder_is_added_found_and_cited(self) -> None:
        kb = self.granary.create_kb("folder")
        (self.folder / "keys.md").write_text("# Signing keys\n\n## Rotation\n\nRun the rotate command on any node.\n")
        (self.folder / "empty.txt").touch()
        (self.folder / "photo.png").write_bytes(b"\x89PNG")
        (self.folder / "large.txt").write_text(" " * (5 << 20))  # more than one message takes
        added = kb.add(str(self.folder), wait=True, metadata={"team": "search", "year": 2027, "final": True})
        names = [one.document.display_name for one in added]
        self.assertEqual(names, ["empty.txt", "keys.md", "large.txt"])
        self.assertEqual(added[1].document.state, v1.DocumentState.READY)
        answer = kb.search("how are keys rotated?", filter="metadata.year >= 2027 AND metadata.final = true", top_n=1)
        self.assertEqual([hit.citation for hit in answer], ["keys.md › Signing keys › Rotation"])
        self.assertIn("rotate command", kb.text(answer[0].document))

        self.assertEqual([one.duplicate for one in kb.add(self.folder, wait=True)], [True, True, True])
        (self.folder / "keys.md").write_text("# Keys\n\nThey are brass.\n")
        [changed] = kb.add(self.folder / "keys.md", wait=True)
        self.assertEqual((changed.document.name, changed.document.version), (added[1].document.name, 2))
        kb.remove(*(document.name for document in kb.documents()))
        self.assertEqual(list(kb.documents()), [])

    def test_errors_say_what_went_wrong(self) -> None:
        with self.assertRaises(errors.NotFound) as missing:
            self.granary.kb("nope").search("x")
        self.assertEqual(missing.exception.reason, "KNOWLEDGE_BASE_NOT_FOUND")
        self.assertEqual(missing.exception.metadata, {"knowledge_base": "nope"})
        kb = self.granary.create_kb("errors")
        with self.assertRaises(errors.InvalidArgument) as wrong:
            kb.search("x", top_n=1000)
        self.assertIn("retrieval.top_n", wrong.exception.fields)
        with self.assertRaises(errors.Unauthenticated):
            Granary(self.granary._connection._server, "wrong").kb("errors").search("x")
        with socket.socket() as deaf:
            deaf.bind(("127.0.0.1", 0))  # nobody listens there
            with self.assertRaises(errors.Unavailable):
                Granary(f"http://127.0.0.1:{deaf.getsockname()[1]}", "x").kb("errors").search("x")

    def test_one_broken_document_does_not_stop_the_others(self) -> None:
        kb = self.granary.create_kb("broken")
        (self.folder / "good.md").write_text("Good.")
        (self.folder / "broken.docx").write_bytes(b"PK\x03\x04 and nothing behind it")
        with self.assertRaises(errors.AddFailed) as some:
            kb.add(self.folder, wait=True)
        self.assertEqual([one.document.display_name for one in some.exception.added], ["good.md"])
        [(source, error)] = some.exception.failures.items()
        self.assertEqual(Path(source).name, "broken.docx")
        self.assertIsInstance(error, errors.ProcessingFailed)
        with self.assertRaises(GranaryError):
            kb.add(self.folder / "broken.docx", wait=True)

    def test_a_lost_answer_is_asked_for_again_and_the_change_made_once(self) -> None:
        list(self.granary.kbs())
        fail("swallow")
        self.granary.create_kb("once")  # a second one would be KNOWLEDGE_BASE_EXISTS

    def test_a_watch_goes_on_without_gaps(self) -> None:
        kb = self.granary.create_kb("watched")
        revisions = []
        for number, event in enumerate(kb.watch(from_start=True), 1):
            revisions.append(event.revision)
            if number < 4:
                fail("cut")
                kb.add_text(f"Text {number}.")
            else:
                break
        self.assertEqual(revisions, [1, 2, 3, 4])
        self.assertEqual(next(kb.watch(resume_token=event.resume_token)).revision, 5)

    def test_connectors_are_checked_and_run_k6(self) -> None:
        kb = self.granary.create_kb("connected")
        settings = {"url": WIRE}  # a private address, which the server refuses
        with self.assertRaises(GranaryError) as refused:
            kb.create_connector("files", "webdav", settings)
        self.assertEqual(refused.exception.reason, "CONNECTOR_ADDRESS_WRONG")
        connector = v1.Connector(type="webdav", settings=settings)
        self.granary.api.connector.create_connector(
            v1.CreateConnectorRequest(parent=kb.id, connector_id="files", connector=connector, skip_check=True)
        )
        run = kb.run_connector("files")
        self.assertEqual(run.error and run.error.reason, "CONNECTOR_ADDRESS_WRONG")

    def test_asyncio_has_the_same(self) -> None:
        async def run() -> None:
            async with async_granary() as granary:
                kb = await granary.create_kb("tasks")
                (self.folder / "tea.md").write_text("Tea is free.")
                (self.folder / "soup.md").write_text("Friday is soup day.")
                added = await kb.add(self.folder, wait=True)
                self.assertEqual(len(added), 2)
                fail("cut")
                found, other = await asyncio.gather(kb.search("soup"), kb.search("tea"))
                self.assertEqual((found[0].text, other[0].text), ("Friday is soup day.", "Tea is free."))
                async for event in kb.watch(from_start=True):
                    self.assertEqual(event.type, "kb.created")
                    break
                usage = await granary.api.tenant.get_usage()
                self.assertTrue(usage.usage and usage.usage.quotas)

        asyncio.run(run())
