// The state machine of consumer.cc and consumer_test.cc. It stores the last command.
#pragma once

#include <string>

#include "quorate/memory_machine.h"

class Last : public quorate::MemoryMachine {
 public:
  const std::string& text() const { return text_; }
  std::string execute(std::string_view command) override {
    text_ = command;
    return "kept";
  }
  std::string save() const override { return text_; }
  quorate::Result<void> load(std::string_view saved) override {
    text_ = saved;
    return {};
  }

 private:
  std::string text_;
};
