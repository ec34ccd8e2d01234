/* The interface of tool.c. */
#pragma once

__attribute__((noreturn)) void run_tool(char **values);
