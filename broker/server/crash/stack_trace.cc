#include "broker/server/crash/stack_trace.h"

#include <dlfcn.h>
#include <elf.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <link.h>
#include <sys/auxv.h>
#include <unwind.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>

namespace pelton::broker {
namespace {

constexpr int kMaxFrames = 64;

using FileVisitor = int (*)(dl_phdr_info*, size_t, void*);

const link_map* program_map = nullptr;  // It is the first of the loader's list.
thread_local bool is_unwinding = false;

template <class T>
const T* at_address(uintptr_t address) {
  return reinterpret_cast<const T*>(address);  // NOLINT(performance-no-int-to-ptr): ELF has addresses as numbers.
}

// The first segment of a shared library starts with its ELF header.
std::span<const Elf64_Phdr> segments_of(const link_map& file) {
  if (&file == program_map) return {at_address<Elf64_Phdr>(getauxval(AT_PHDR)), getauxval(AT_PHNUM)};
  const auto* header = at_address<Elf64_Ehdr>(file.l_addr);
  if (header == nullptr || std::memcmp(header->e_ident, ELFMAG, SELFMAG) != 0) return {};
  return {at_address<Elf64_Phdr>(file.l_addr + header->e_phoff), header->e_phnum};
}

const link_map* file_at(uintptr_t address) {
  for (const link_map* file = program_map; file != nullptr; file = file->l_next) {
    const auto contains = [&](const Elf64_Phdr& segment) {
      return segment.p_type == PT_LOAD && address - file->l_addr - segment.p_vaddr < segment.p_memsz;
    };
    if (std::ranges::any_of(segments_of(*file), contains)) return file;
  }
  return nullptr;
}

int visit_loaded_files(FileVisitor visit, void* argument) {
  if (!is_unwinding) {
    static const auto locking = reinterpret_cast<decltype(&dl_iterate_phdr)>(dlsym(RTLD_NEXT, "dl_iterate_phdr"));
    return locking(visit, argument);
  }
  for (const link_map* file = program_map; file != nullptr; file = file->l_next) {
    const std::span<const Elf64_Phdr> segments = segments_of(*file);
    dl_phdr_info info{.dlpi_addr = file->l_addr,
                      .dlpi_name = file->l_name,
                      .dlpi_phdr = segments.data(),
                      .dlpi_phnum = static_cast<Elf64_Half>(segments.size())};
    // Without the later members, libgcc does not use its cache, which relies on the lock.
    if (const int result = visit(&info, offsetof(dl_phdr_info, dlpi_adds), argument); result != 0) return result;
  }
  return 0;
}

struct Trace {
  void add(uintptr_t address) {
    const link_map* file = file_at(address);
    if (file == nullptr) return report.add("  #{} {:#x}", frames++, address);
    const std::string_view path = file == program_map ? "pelton" : file->l_name;
    report.add("  #{} {}+{:#x}", frames++, path.substr(path.rfind('/') + 1), address - file->l_addr);
  }

  CrashReport& report;
  int frames = 0;
  bool has_left_handler = false;
};

_Unwind_Reason_Code add_frame(_Unwind_Context* context, void* argument) {
  Trace& trace = *static_cast<Trace*>(argument);
  int interrupted = 0;
  const uintptr_t address = _Unwind_GetIPInfo(context, &interrupted);
  if (interrupted != 0) trace.has_left_handler = true;
  // A return address may already belong to the next function.
  if (trace.has_left_handler && address != 0) trace.add(interrupted != 0 ? address : address - 1);
  return trace.frames < kMaxFrames ? _URC_NO_REASON : _URC_END_OF_STACK;
}

// A call through an invalid pointer leads to an address without unwind tables. The trace continues inside that call.
void undo_invalid_call(Trace& trace, uintptr_t fault_address, mcontext_t& registers) {
#if defined(__x86_64__)
  if (static_cast<uintptr_t>(registers.gregs[REG_RIP]) != fault_address) return;
  trace.add(fault_address);
  registers.gregs[REG_RIP] = *at_address<greg_t>(static_cast<uintptr_t>(registers.gregs[REG_RSP])) - 1;
  registers.gregs[REG_RSP] += sizeof(greg_t);
#elif defined(__aarch64__)
  if (registers.pc != fault_address) return;
  trace.add(fault_address);
  registers.pc = registers.regs[30] - 4;
#endif
}

}  // namespace

void prepare_stack_traces() {
  dlinfo(dlopen(nullptr, RTLD_NOW), RTLD_DI_LINKMAP, static_cast<void*>(&program_map));
  // The unwinder's first use runs pthread_once.
  _Unwind_Backtrace([](_Unwind_Context*, void*) { return _URC_END_OF_STACK; }, nullptr);
}

std::string program_build_id() {
  for (const Elf64_Phdr& segment : segments_of(*program_map)) {
    if (segment.p_type != PT_NOTE) continue;
    const uintptr_t alignment = std::max<uintptr_t>(segment.p_align, 4);
    const auto aligned = [&](uintptr_t offset) { return (offset + alignment - 1) / alignment * alignment; };
    const uintptr_t start = program_map->l_addr + segment.p_vaddr;
    for (uintptr_t offset = 0; offset + sizeof(Elf64_Nhdr) <= segment.p_memsz;) {
      const Elf64_Nhdr& note = *at_address<Elf64_Nhdr>(start + offset);
      const uintptr_t name = offset + sizeof note;
      const uintptr_t value = aligned(name + note.n_namesz);
      if (note.n_type == NT_GNU_BUILD_ID && std::strcmp(at_address<char>(start + name), ELF_NOTE_GNU) == 0)
        return fmt::format("{:02x}", fmt::join(std::span(at_address<uint8_t>(start + value), note.n_descsz), ""));
      offset = aligned(value + note.n_descsz);
    }
  }
  return "unknown";
}

void add_stack_trace(CrashReport& report, const siginfo_t& signal, ucontext_t& context) {
  is_unwinding = true;
  Trace trace{report};
  if (signal.si_signo == SIGSEGV && signal.si_code > 0)
    undo_invalid_call(trace, reinterpret_cast<uintptr_t>(signal.si_addr), context.uc_mcontext);
  _Unwind_Backtrace(&add_frame, &trace);
}

}  // namespace pelton::broker

extern "C" int dl_iterate_phdr(int (*visit)(dl_phdr_info*, size_t, void*), void* argument) {
  return pelton::broker::visit_loaded_files(visit, argument);
}
