/* The interface of agent.c. */
#pragma once

/* Starts the agent as a process of its own. */
void agent_start(void);
/* To be called where no request is under way. */
void wait_while_frozen(void);
