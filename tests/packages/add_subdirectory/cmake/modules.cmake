message(FATAL_ERROR "Quorate has included a file of the project that it is a part of")
