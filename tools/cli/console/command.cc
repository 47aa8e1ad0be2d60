#include "tools/cli/console/command.h"

#include <fmt/format.h>
#include <unistd.h>

#include <string>
#include <utility>

#include "reactor/base/base64.h"
#include "reactor/epoll/epoll_io.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/console/server.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

Error run_console(Arguments& arguments) {
  const auto port = static_cast<uint16_t>(arguments.number("--port", 0, UINT16_MAX).value_or(0));
  const Clients clients(arguments);
  auto admin = cluster_admin(clients);
  if (!admin) return admin.error();
  console::Backend backend(std::move(*admin), clients, arguments.has("--allow-writes"));
  if (Error error = backend.pool.open(backend.writable)) return error;

  std::string secret(24, '\0');
  if (getentropy(secret.data(), secret.size()) != 0) return {ErrorCode::kSystem, "cannot generate a random token"};
  const std::string token = encode_base64(secret, Base64Alphabet::kUrl);
  auto io = EpollIo::create();
  if (!io) return {ErrorCode::kSystem, "cannot create the event loop: " + io.error()};
  console::Server server(**io, backend, token);
  const auto bound = server.listen(port);
  if (!bound) {
    return {ErrorCode::kSystem,
            fmt::format("cannot listen on port {}: {}; choose another with --port", port, to_string(bound.error()))};
  }

  catch_interrupts();
  report(fmt::format("the console {}; open this URL, and press Ctrl-C to stop",
                     backend.writable ? "allows writes" : "is read-only"));
  // A browser does not send the fragment, so the token appears in no request line.
  const std::string url = fmt::format("http://{}/#token={}", bound->to_string(), token);
  Error error = print(arguments.has("--json") ? JsonObject().bytes("url", url).line() : url + "\n");
  if (!error) server.run_until_interrupted();
  backend.admin.close();
  server.stop();
  return error;
}

}  // namespace

Command console_command() {
  return {
      .name = "console",
      .summary = "Serve a web page with the cluster's topics, groups and records.",
      .options =
          {
              {"--port", "PORT", "Listen on this port of 127.0.0.1. The default is any free port."},
              {"--allow-writes", "", "Let the page produce records, create topics and reset offsets."},
              {"--json", "", "Print the URL in a JSON object."},
          },
      .notes = "The printed URL contains a secret token. Any local user who has it can use the page with your login.",
      .run = run_console,
  };
}

}  // namespace pelton::cli
