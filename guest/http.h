/* The interface of http.c. */
#pragma once

/* Clients take the slots in turn, and a new one evicts the slot's previous client: idle ones cannot block the service. */
void http_serve(void);
