# Builds the example clients with Debian's gRPC packages. See README.md.
OUT ?= $(CURDIR)/build
PROTOC = protoc -I ../../proto kv.proto
GO_SRC = $(OUT)/go/src
GO_PACKAGE = Mkv.proto=example.com/rkv/rkvpb

.PHONY: all python go cpp
all: python go cpp

python:
	mkdir -p $(OUT)/python
	$(PROTOC) --python_out=$(OUT)/python --grpc_out=$(OUT)/python \
	  --plugin=protoc-gen-grpc=$$(command -v grpc_python_plugin)
	cp python/*.py $(OUT)/python

# Debian installs Go libraries in a GOPATH rather than as modules.
go:
	mkdir -p $(GO_SRC)/example.com/rkv
	$(PROTOC) --go_out=$(GO_PACKAGE):$(GO_SRC) --go-grpc_out=$(GO_PACKAGE):$(GO_SRC)
	cp -r go/. $(GO_SRC)/example.com/rkv
	GO111MODULE=off GOPATH=$(OUT)/go:/usr/share/gocode go build -o $(OUT)/go/demo example.com/rkv/demo

cpp:
	mkdir -p $(OUT)/cpp
	$(PROTOC) --cpp_out=$(OUT)/cpp --grpc_out=$(OUT)/cpp \
	  --plugin=protoc-gen-grpc=$$(command -v grpc_cpp_plugin)
	$(CXX) -std=c++17 -I $(OUT)/cpp -o $(OUT)/cpp/demo cpp/demo.cc $(OUT)/cpp/*.pb.cc \
	  $$(pkg-config --cflags --libs grpc++ protobuf)
