import unittest
from unittest import mock

from granary_client import KnowledgeBase, v1

DOCUMENT = "knowledgeBases/handbook/documents/manual"


class Images(unittest.TestCase):
    def test_k8_a_hit_has_its_figure_or_its_page_as_an_image(self) -> None:
        api = mock.Mock()
        kb = KnowledgeBase(api, "handbook")
        kb.image(v1.Hit(document=DOCUMENT, version=2, page=3, figure=v1.Figure(id="i7")), max_size=200)
        kb.image(v1.Citation(document=DOCUMENT, version=2, page=3))
        kb.page_image("manual", 1)
        self.assertEqual(
            [call.args[0] for call in api.document.get_image.call_args_list],
            [
                v1.GetImageRequest(name=DOCUMENT, version=2, figure_id="i7", max_size=200),
                v1.GetImageRequest(name=DOCUMENT, version=2, page=3),
                v1.GetImageRequest(name=DOCUMENT, page=1),
            ],
        )
        with self.assertRaises(ValueError):
            kb.image(v1.Hit(document=DOCUMENT))

    def test_k8_boxes_are_those_of_the_hit_and_the_user(self) -> None:
        api = mock.Mock()
        KnowledgeBase(api, "handbook").boxes(v1.Hit(document=DOCUMENT, version=2, start=5, end=9), as_user="u17")
        api.document.locate_passage.assert_called_once_with(
            v1.LocatePassageRequest(name=DOCUMENT, version=2, start=5, end=9, as_user=v1.EndUser(user="u17"))
        )

    def test_k8_a_citation_of_a_recording_has_its_time(self) -> None:
        for seconds, clock in (0, "0:00"), (125.9, "2:05"), (3725, "1:02:05"):
            hit = v1.Hit(display_name="call.mp3", time=v1.TimeRange(start_seconds=seconds))
            self.assertEqual(hit.citation, f"call.mp3, at {clock}")
