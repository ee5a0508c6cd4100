# SPDX-License-Identifier: Apache-2.0
"""reprint.py KIND: works like Reprint.java, with Avro's library for Python, or with protoc, which
prints a descriptor. KIND DESCRIPTOR takes a descriptor, and loads it with Protobuf's library."""
import base64
import pathlib
import sys
import tempfile

import avro.schema
import confluent_kafka.schema_registry.confluent.meta_pb2 as meta
import grpc_tools.protoc
from google.protobuf import descriptor_pb2, descriptor_pool


def compile_proto(text):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "a.proto").write_bytes(text)
        known = descriptor_pb2.FileDescriptorSet()
        for file in descriptor_pb2.DESCRIPTOR, meta.DESCRIPTOR:
            file.CopyToProto(known.file.add())
        known.file[1].name = "confluent/meta.proto"
        (folder / "known").write_bytes(known.SerializeToString())
        include = pathlib.Path(grpc_tools.__file__).parent / "_proto"
        if grpc_tools.protoc.main(["protoc", f"-I{folder}", f"-I{include}", f"-o{folder}/out",
                                   f"--descriptor_set_in={folder}/known", "a.proto"]):
            raise ValueError
        (file,) = descriptor_pb2.FileDescriptorSet.FromString((folder / "out").read_bytes()).file
    return base64.b64encode(file.SerializeToString())


def load_descriptor(text):
    file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(text))
    pool = descriptor_pool.DescriptorPool()

    def add_import(name):
        module = meta if name == "confluent/meta.proto" else __import__(
            name.removesuffix(".proto").replace("/", ".") + "_pb2", fromlist=["DESCRIPTOR"])
        imported = descriptor_pb2.FileDescriptorProto.FromString(module.DESCRIPTOR.serialized_pb)
        imported.name = name
        for each in imported.dependency:
            add_import(each)
        pool.Add(imported)

    for name in file.dependency:
        add_import(name)
    pool.Add(file)
    return base64.b64encode(file.SerializeToString())


PRINTERS = {"AVRO": lambda text: str(avro.schema.parse(text.decode())).encode(),
            "PROTOBUF": compile_proto, "DESCRIPTOR": load_descriptor}
for line in sys.stdin:
    try:
        print(base64.b64encode(PRINTERS[sys.argv[1]](base64.b64decode(line))).decode())
    except Exception:  # noqa: BLE001 (each library refuses in its own ways)
        print("-")
