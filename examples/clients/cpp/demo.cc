// Usage: demo HOST:PORT...
#include <iostream>

#include "rkv.h"

int main(int argc, char** argv) try {
  rkv::Client client(std::vector<std::string>(argv + 1, argv + argc));
  client.Put("demo/a", "apple");
  client.Put("demo/b", "banana");
  std::cout << "get " << client.Get("demo/a").value() << "\n";
  client.Scan("demo/", [](const auto& key, const auto& value) {
    std::cout << "scan " << key << " " << value << "\n";
  });
  if (client.Delete("demo/a") && !client.Get("demo/a")) std::cout << "deleted\n";
} catch (const rkv::Error& error) {
  std::cerr << error.what() << "\n";
  return 1;
}
