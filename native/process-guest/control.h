/* The interface of control.c. */
#pragma once

/* Call before the first socket is opened. */
void control_begin(int argc, char **argv);
