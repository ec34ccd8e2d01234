/* The holder of a guest's disk images and their locks. See image-holder.c. */
#include <stdbool.h>
#include <sys/types.h>

/* Has the holder take the images that the guest has open now, and starts it if there is none. */
void hold_images(void);
/* `none`, `busy`, `ready` or `failed`: the outcome of the last `hold_images`. */
const char *holder_state(void);
/* The descriptor on which the holder answers; -1 if there is no holder. */
int holder_channel(void);
/* Reads the holder's answer, and gives it its next job. Returns false if the guest can never get its locks back. */
bool steer_holder(pid_t guest, int log_file, bool is_paused);
/* Whether the guest lacks its locks, or may lack them soon. */
bool images_are_unlocked(void);
bool is_holder(pid_t pid);
/* The holder has exited. */
void forget_holder(bool was_killed);
/* Whether a holder had the images when the guest ended, and has waited for its requests. */
bool images_are_drained(void);
