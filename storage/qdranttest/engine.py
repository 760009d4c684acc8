"""Serves the requests of storage/qdrant with Qdrant's segment engine. See engine.go for the protocol.

Arguments: the data directory, and the size in KB above which the engine builds and uses a graph.
"""

import json
import os
import shutil
import sys

import qdrant_edge as edge

DIRECTORY, THRESHOLD_KB = sys.argv[1], int(sys.argv[2])
COMPLETED = {"result": {"status": "Completed"}}


class NotFound(Exception):
    pass


def to_condition(condition):
    if "hasId" in condition:
        return edge.HasIdCondition({point["uuid"] for point in condition["hasId"]["hasId"]})

    key, match = condition["field"]["key"], condition["field"]["match"]
    if "keywords" in match:
        return edge.FieldCondition(key, match=edge.MatchAny(match["keywords"]["strings"]))
    return edge.FieldCondition(key, match=edge.MatchValue(match["keyword"]))


def to_filter(message):
    def clause(name):
        return [to_condition(condition) for condition in message.get(name, [])] or None

    return edge.Filter(must=clause("must"), should=clause("should"), must_not=clause("mustNot"))


def to_multivector(message):
    return [vector["data"] for vector in message["multiDense"]["vectors"]]


def to_payload(message):
    return {
        key: value["stringValue"] if "stringValue" in value else int(value["integerValue"])
        for key, value in message.items()
    }


def to_search_params(message):
    quantization, acorn = message.get("quantization", {}), message.get("acorn", {})
    return edge.SearchParams(
        exact=message.get("exact", False),
        hnsw_ef=int(message["hnswEf"]) if "hnswEf" in message else None,
        acorn=edge.AcornSearchParams(enable=acorn.get("enable", False), max_selectivity=acorn.get("maxSelectivity")),
        quantization=edge.QuantizationSearchParams(
            ignore=quantization.get("ignore", False),
            rescore=quantization.get("rescore"),
            oversampling=quantization.get("oversampling"),
        ),
    )


def to_payload_selector(request):
    if "withPayload" not in request:
        return False
    return edge.PayloadSelector.Include(request["withPayload"]["include"]["fields"])


def from_point(point):
    payload = {
        key: {"stringValue" if isinstance(value, str) else "integerValue": value}
        for key, value in (point.payload or {}).items()
    }
    return {"id": {"uuid": str(point.id)}, "payload": payload}


class Collection:
    """One shard, with the settings of a CreateCollection request."""

    def __init__(self, request):
        self.settings = request
        self.path = os.path.join(DIRECTORY, request["collectionName"])
        os.mkdir(self.path)
        self.shard = edge.EdgeShard.create(self.path, self.config())

    def config(self):
        vectors, hnsw = self.settings["vectorsConfig"]["params"], self.settings["hnswConfig"]
        quantization = None
        if "scalar" in self.settings.get("quantizationConfig", {}):
            quantization = edge.ScalarQuantizationConfig(edge.ScalarType.Int8, always_ram=True)

        return edge.EdgeConfig(
            vectors=edge.EdgeVectorParams(
                size=int(vectors["size"]),
                distance=edge.Distance.Cosine,
                on_disk=vectors.get("onDisk"),
                multivector_config=edge.MultiVectorConfig(edge.MultiVectorComparator.MaxSim),
            ),
            hnsw_config=edge.HnswIndexConfig(
                m=int(hnsw["m"]),
                payload_m=int(hnsw["payloadM"]),
                ef_construct=100,  # Qdrant's default
                full_scan_threshold=THRESHOLD_KB,
                max_indexing_threads=1,
            ),
            quantization_config=quantization,
            optimizers=edge.EdgeOptimizersConfig(indexing_threshold=THRESHOLD_KB),
        )

    def update(self, request):
        if "hnswConfig" in request:
            self.settings["hnswConfig"].update(request["hnswConfig"])
            self.shard.close()
            self.shard = edge.EdgeShard.load(self.path, self.config())

    def drop(self):
        self.shard.close()
        shutil.rmtree(self.path)

    def optimize(self, _):
        self.shard.optimize()
        return {"result": {"count": self.shard.info().indexed_vectors_count}}

    def create_field_index(self, request):
        schema = edge.PayloadSchemaType.Uuid
        if request["fieldType"] == "FieldTypeKeyword":
            params = request["fieldIndexParams"]["keywordIndexParams"]
            schema = edge.KeywordIndexParams(is_tenant=params.get("isTenant"), on_disk=params.get("onDisk"))
        self.shard.update(edge.UpdateOperation.create_field_index(request["fieldName"], schema))
        return COMPLETED

    def upsert(self, request):
        points = [
            edge.Point(point["id"]["uuid"], to_multivector(point["vectors"]["vector"]), to_payload(point["payload"]))
            for point in request["points"]
        ]
        self.shard.update(edge.UpdateOperation.upsert_points(points))
        return COMPLETED

    def delete(self, request):
        self.shard.update(edge.UpdateOperation.delete_points_by_filter(to_filter(request["points"]["filter"])))
        return COMPLETED

    def count(self, request):
        count = self.shard.count(edge.CountRequest(request.get("exact", False), to_filter(request["filter"])))
        return {"result": {"count": count}}

    def facet(self, request):
        limit, exact = int(request["limit"]), request.get("exact", False)
        hits = self.shard.facet(edge.FacetRequest(request["key"], limit, exact, to_filter(request["filter"]))).hits
        return {"hits": [{"value": {"stringValue": str(hit.value)}, "count": hit.count} for hit in hits]}

    def scroll(self, request):
        points, next_offset = self.shard.scroll(
            edge.ScrollRequest(
                offset=request.get("offset", {}).get("uuid"),
                limit=request["limit"],
                filter=to_filter(request["filter"]),
                with_payload=to_payload_selector(request),
            )
        )
        response = {"result": [from_point(point) for point in points]}
        if next_offset is not None:
            response["nextPageOffset"] = {"uuid": str(next_offset)}
        return response

    def query(self, request):
        points = self.shard.query(
            edge.QueryRequest(
                query=edge.Query.Nearest(to_multivector(request["query"]["nearest"])),
                limit=int(request["limit"]),
                offset=int(request.get("offset", 0)),
                filter=to_filter(request["filter"]),
                params=to_search_params(request.get("params", {})),
                with_payload=to_payload_selector(request),
            )
        )
        return {"result": [{**from_point(point), "score": point.score} for point in points]}

    def query_batch(self, request):
        return {"result": [self.query(query) for query in request.get("queryPoints", [])]}


METHODS = {
    "Collections/Update": Collection.update,
    "Optimize": Collection.optimize,
    "Points/Count": Collection.count,
    "Points/CreateFieldIndex": Collection.create_field_index,
    "Points/Delete": Collection.delete,
    "Points/Facet": Collection.facet,
    "Points/QueryBatch": Collection.query_batch,
    "Points/Scroll": Collection.scroll,
    "Points/Upsert": Collection.upsert,
}


def handle(collections, method, request):
    name = request.get("collectionName")
    if method == "Collections/Create":
        collections[name] = Collection(request)
    elif method == "Collections/Delete" and name in collections:
        collections.pop(name).drop()
    elif method in METHODS:
        if name not in collections:
            raise NotFound(f"collection {name} does not exist")
        return METHODS[method](collections[name], request)
    return None


def main():
    collections = {}
    for line in sys.stdin:
        method, _, request = line.partition(" ")
        try:
            reply = {"Response": handle(collections, method, json.loads(request)) or {}}
        except NotFound as error:
            reply = {"Code": "NOT_FOUND", "Message": str(error)}
        except Exception as error:
            reply = {"Code": "INVALID_ARGUMENT", "Message": repr(error)}
        print(json.dumps(reply), flush=True)


main()
