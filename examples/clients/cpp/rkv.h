// A small header-only rkv client with endpoint failover. Keys and values may hold any bytes.
#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "kv.grpc.pb.h"

namespace rkv {

struct Error : std::runtime_error {
  explicit Error(const grpc::Status& status)
      : std::runtime_error(status.error_message()), code(status.error_code()) {}
  grpc::StatusCode code;
};

// Safe for concurrent use. Every call throws rkv::Error on failure.
class Client {
 public:
  explicit Client(const std::vector<std::string>& endpoints) {
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(32 << 20);
    for (const auto& endpoint : endpoints) {
      channels_.push_back(
          grpc::CreateCustomChannel(endpoint, grpc::InsecureChannelCredentials(), arguments));
      stubs_.push_back(v1::Kv::NewStub(channels_.back()));
    }
  }

  std::optional<std::string> Get(const std::string& key) {
    v1::GetRequest request;
    v1::GetReply reply;
    request.set_key(key);
    auto status = Call(kRead, [&](auto& kv, auto* ctx) { return kv.Get(ctx, request, &reply); });
    if (status.error_code() == grpc::NOT_FOUND) return std::nullopt;
    Check(status);
    return reply.value();
  }

  // Returns the new revision.
  uint64_t Put(const std::string& key, const std::string& value) {
    v1::PutRequest request;
    v1::PutReply reply;
    request.set_key(key);
    request.set_value(value);
    Check(Call(kWrite, [&](auto& kv, auto* ctx) { return kv.Put(ctx, request, &reply); }));
    return reply.revision();
  }

  // Returns whether the key existed.
  bool Delete(const std::string& key) {
    v1::DeleteRequest request;
    v1::DeleteReply reply;
    request.set_key(key);
    Check(Call(kWrite, [&](auto& kv, auto* ctx) { return kv.Delete(ctx, request, &reply); }));
    return reply.deleted();
  }

  // Calls visit(key, value) for each key with the prefix, in key order.
  template <typename Visitor>
  void Scan(const std::string& prefix, Visitor visit) {
    v1::ScanRequest request;
    v1::ScanReply page;
    request.set_prefix(prefix);
    request.set_limit(kPageKeys);
    do {
      Check(Call(kRead, [&](auto& kv, auto* ctx) {
        page.Clear();
        auto stream = kv.Scan(ctx, request);
        for (v1::ScanReply reply; stream->Read(&reply);) page.MergeFrom(reply);
        return stream->Finish();
      }));
      for (const auto& item : page.items()) {
        visit(item.key(), item.value());
        request.set_after(item.key());
      }
    } while (page.items_size() == kPageKeys);
  }

 private:
  using Clock = std::chrono::system_clock;
  enum Access { kRead, kWrite };
  static constexpr int kPageKeys = 1000;
  static constexpr std::chrono::seconds kConnectTimeout{1}, kAttemptTimeout{5};

  static void Check(const grpc::Status& status) {
    if (!status.ok()) throw Error(status);
  }

  template <typename Rpc>
  grpc::Status Call(Access access, Rpc rpc) {
    grpc::Status status(grpc::UNAVAILABLE, "no rkv endpoint is reachable");
    for (size_t first = current_, i = 0; i < channels_.size(); i++) {
      size_t index = (first + i) % channels_.size();
      if (!channels_[index]->WaitForConnected(Clock::now() + kConnectTimeout)) continue;
      current_ = index;
      grpc::ClientContext context;
      context.set_deadline(Clock::now() + kAttemptTimeout);
      status = rpc(*stubs_[index], &context);
      bool unavailable = status.error_code() == grpc::UNAVAILABLE;
      if (!unavailable && status.error_code() != grpc::DEADLINE_EXCEEDED) break;
      current_ = index + 1;
      // Without the trailer, the connection broke and a write may have been applied.
      bool refused = unavailable && context.GetServerTrailingMetadata().count("rkv-error-code");
      if (access == kWrite && !refused) break;
    }
    return status;
  }

  std::vector<std::shared_ptr<grpc::Channel>> channels_;
  std::vector<std::unique_ptr<v1::Kv::Stub>> stubs_;
  std::atomic<size_t> current_{0};
};

}  // namespace rkv
