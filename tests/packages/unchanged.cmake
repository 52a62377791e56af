# Checks that add_subdirectory(quorate) does not change the settings of the project:
#     remember_settings()
#     add_subdirectory(...)
#     check_settings()
set(settings BUILD_SHARED_LIBS BUILD_TESTING CMAKE_BUILD_TYPE CMAKE_CXX_EXTENSIONS CMAKE_CXX_FLAGS
  CMAKE_CXX_FLAGS_DEBUG CMAKE_CXX_FLAGS_RELEASE CMAKE_CXX_STANDARD CMAKE_CXX_STANDARD_REQUIRED
  CMAKE_CXX_VISIBILITY_PRESET CMAKE_EXPORT_COMPILE_COMMANDS CMAKE_MODULE_PATH
  CMAKE_POSITION_INDEPENDENT_CODE CMAKE_UNITY_BUILD CMAKE_VISIBILITY_INLINES_HIDDEN)

macro(remember_settings)
  foreach(setting IN LISTS settings)
    set(before_${setting} "${${setting}}")
  endforeach()
endmacro()

macro(check_settings)
  foreach(setting IN LISTS settings)
    if(NOT "${${setting}}" STREQUAL "${before_${setting}}")
      message(FATAL_ERROR "Quorate has changed ${setting} from '${before_${setting}}' to '${${setting}}'")
    endif()
  endforeach()
  get_directory_property(options COMPILE_OPTIONS)
  if(options)
    message(FATAL_ERROR "Quorate has added compile options to the project: ${options}")
  endif()
  foreach(target IN ITEMS quorate quorate_sim quorate_cli base_test)
    if(TARGET ${target})
      message(FATAL_ERROR "Quorate has added the target ${target}, which is not a part of the library")
    endif()
  endforeach()
endmacro()
