# Generates the messages of the gRPC API from server/proto/*.proto, for example "server/proto/kv.pb.h". The
# generated code is compiled without warnings.
function(quorate_proto_library)
  file(GLOB protos CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/server/proto/*.proto")
  set(out "${PROJECT_BINARY_DIR}/generated")
  file(MAKE_DIRECTORY "${out}")
  set(sources "")
  foreach(proto IN LISTS protos)
    cmake_path(GET proto STEM stem)
    set(generated "${out}/server/proto/${stem}.pb")
    add_custom_command(
      OUTPUT "${generated}.cc" "${generated}.h"
      COMMAND protobuf::protoc "-I${PROJECT_SOURCE_DIR}" "--cpp_out=${out}" "${proto}"
      DEPENDS ${protos} VERBATIM)
    list(APPEND sources "${generated}.cc")
  endforeach()
  add_custom_target(generate_messages DEPENDS ${sources})  # for targets in other folders
  add_library(quorate_server_messages STATIC ${sources})
  add_dependencies(quorate_server_messages generate_messages)
  target_include_directories(quorate_server_messages SYSTEM PUBLIC "${out}")
  target_compile_options(quorate_server_messages PRIVATE -w)
  if("server_messages" IN_LIST QUORATE_O1_MODULES)
    target_compile_options(quorate_server_messages PRIVATE -O1)
  endif()
  target_link_libraries(quorate_server_messages PUBLIC protobuf::libprotobuf)
  # A unity build saves more than half of the compile time. All generated files define the static names `schemas` and
  # `file_default_instances`, so these macros add the name of the file to them. Protobuf's header also uses one of the
  # names, and is included before the macros. Later versions of Protobuf define more such names.
  set(unity OFF)
  if(Protobuf_VERSION VERSION_LESS 3.22)
    set(unity ${QUORATE_UNITY})
  endif()
  set_target_properties(quorate_server_messages PROPERTIES
    UNITY_BUILD ${unity}
    UNITY_BUILD_BATCH_SIZE 6
    UNITY_BUILD_UNIQUE_ID QUORATE_FILE
    UNITY_BUILD_CODE_BEFORE_INCLUDE "#include <google/protobuf/generated_message_reflection.h>
#define QUORATE_JOIN(name, file) name##file
#define QUORATE_OWN(name, file) QUORATE_JOIN(name, file)
#define schemas QUORATE_OWN(schemas, QUORATE_FILE)
#define file_default_instances QUORATE_OWN(file_default_instances, QUORATE_FILE)
")
  # The JSON gateway looks messages up by name, so the linker must keep all of them.
  add_library(quorate_server_proto INTERFACE)
  target_link_libraries(quorate_server_proto
    INTERFACE "$<LINK_LIBRARY:WHOLE_ARCHIVE,quorate_server_messages>")
endfunction()
