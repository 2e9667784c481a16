/* ledger.topic: Kafka keeps the ledger's pages, so any machine can take the job over. The topic
 * counts as the disk: a lost machine is a power failure. protocol/README.md has the rules.
 *
 *     ledger_topic_open        the file's lock
 *     ledger_topic_take_over   standby ─► fence ─► the file is kept, or restored
 *     ledger_open              with ledger_topic_lock as `locked`
 *     the guard                is this the job's ledger? (K7, the guard first)
 *     ledger_topic_follow      from now on each sync goes to the topic
 *     ledger_topic_define      after the start's other checks
 *     ledger_topic_step…
 *     ledger_topic_interrupt → ledger_close → ledger_topic_close
 *
 * ERR_RESTART, here and from each call of the ledger: another process has taken over, or the topic
 * has lost records. The process ends with 75, and its next start mends both. Main thread. */
#ifndef LEDGER_TOPIC_H
#define LEDGER_TOPIC_H

#include "base/wait.h"
#include "config/config.h"
#include "kafka/topic_metadata.h"
#include "ledger/ledger_file.h"
#include "ledger/ledger_status.h"

struct ledger_topic;

/* Locks the ledger's file, and asks no broker. `config` is borrowed, `patience` copied: it holds
 * for all calls below. ledger_topic_close follows also after a failure. */
MUST_CHECK bool ledger_topic_open(const struct config *config, const struct patience *patience,
                                  struct ledger_topic **topic_out, struct err *err);

/* Leaves the group, so that a standby takes over at once. Accepts NULL. */
void ledger_topic_close(struct ledger_topic *it);

/* K6, the start. Afterwards the file at ledger.path is the job's newest ledger, or there is none.
 * `stands_by`: waits while another process runs the job; else that is ERR_LOCKED. It also waits,
 * outside the group, while it may not run the job (K16, the job's definition; K17, the first
 * ledger). ERR_SETTINGS: the topic isn't this job's, or the SQL doesn't fit its ledger.
 * ERR_DECISION: a person must choose a ledger, or give a permission. */
MUST_CHECK bool ledger_topic_take_over(struct ledger_topic *it, bool stands_by, struct err *err);

/* The same for the recovery tool, which leaves the job's definition alone. ERR_LOCKED: any process
 * of the job is in the group, even a standby. */
MUST_CHECK bool ledger_topic_borrow(struct ledger_topic *it, struct err *err);

/* K17, the first ledger. --init has made the file at ledger.path, and has closed it. If the topic
 * has no ledger, no new one on another machine begins the job from now on. ERR_DECISION: the topic
 * names another ledger of --init. */
MUST_CHECK bool ledger_topic_name_first(const struct config *config, struct err *err);

/* NULL if `it` is. */
const struct ledger *ledger_topic_lock(const struct ledger_topic *it);

/* The ledger's next commit sends the pages that the topic lacks, and each later one its own. */
MUST_CHECK bool ledger_topic_follow(struct ledger_topic *it, struct ledger *ledger,
                                    struct err *err);

/* Before the start stores its settings. In a ledger without a digest, the former ones are the job's
 * definition. Accepts NULL. */
MUST_CHECK bool ledger_topic_keep_first(const struct ledger_topic *it, struct ledger *ledger,
                                        struct err *err);

/* ledger_topic_define will store another definition than the ledger has. Accepts NULL. */
bool ledger_topic_has_new_definition(const struct ledger_topic *it);

/* The start has succeeded, and no SQL has run over a batch: this process's definition becomes the
 * job's. So a start that fails replaces no standby. Accepts NULL. */
MUST_CHECK bool ledger_topic_define(struct ledger_topic *it, struct ledger *ledger,
                                    struct err *err);

/* In each turn of the loop, once the topic follows the ledger: serves the group, sends other
 * programs' edits, and looks whether the topic is as we have left it. */
MUST_CHECK bool ledger_topic_step(struct ledger_topic *it, struct ledger *ledger, struct err *err);

/* `err` ends the job, and may come from the work of a process that has replaced this one. Then
 * `err` says that instead. Or warns that a better ledger may be elsewhere. */
void ledger_topic_explain(struct ledger_topic *it, struct err *err);

/* After ledger_topic_take_over: the topic has no head. Its name may be mistyped then, and whoever
 * advises to recover the ledger warns first. */
bool ledger_topic_is_empty(const struct ledger_topic *it);
void ledger_topic_warn_of_no_ledger(const struct config *config);

/* K15, the bad disk: call it with each sign of life. It serves the standbys' group, or leaves the
 * group while the ledger's disk `is_full`. Accepts NULL. */
void ledger_topic_alive(struct ledger_topic *it, bool is_full);

/* `err` ends the process. If the disk is full, this leaves the group, and waits for
 * session.timeout.ms, so that a standby is chosen before the next start. Accepts NULL. */
void ledger_topic_give_way(struct ledger_topic *it, const struct err *err);

/* Ends a sync that is under way. Accepts NULL. */
void ledger_topic_interrupt(struct ledger_topic *it);

/* ---- for others to see; all accept NULL ---- */

/* Another process runs the job, and this one waits to take over. */
bool ledger_topic_is_standby(const struct ledger_topic *it);

/* Of pages that this process has sent, before compression. */
int64_t ledger_topic_sent_bytes(const struct ledger_topic *it);

/* A batch had so many bytes of input. Warns once if the pages are far more. */
void ledger_topic_weigh(struct ledger_topic *it, size_t input_bytes);

/* ---- for those who only read: these fence nobody ---- */

/* The job's newest ledger, as a start would find it now. */
struct ledger_view {
    char *path; /* the file to read: ledger.path, or a temporary copy. Messages name ledger.path */
    char *folder;           /* of the copy; NULL = there is none */
    struct topic_info info; /* without its name; no partitions = the topic isn't there */
    struct ledger_head head;
    enum ledger_elsewhere elsewhere; /* not if `is_strict` */
};

/* K11, the recovery tool. Unless the file at ledger.path is the job's newest ledger, this restores
 * that into a temporary folder, and says so on stderr. Errors are those with which a start would be
 * refused. Unless `is_strict`, they are only a warning if there is a file that may be current.
 * Without the setting, this asks no broker. `path` is set also after a failure, and
 * ledger_view_close follows then, too. */
MUST_CHECK bool ledger_view_open(const struct config *config, bool is_strict,
                                 struct ledger_view *view, struct err *err);

/* The same for --try, which can do without a ledger: each error is only a warning. */
void ledger_view_try(const struct config *config, struct ledger_view *view);

/* The view has a ledger. ERR_SETTINGS: a start would not run the job with these settings (K16, the
 * job's definition). */
MUST_CHECK bool ledger_view_judge(const struct config *config, const struct ledger_view *view,
                                  struct err *err);

/* Deletes the copy. Accepts a zeroed view. */
void ledger_view_close(struct ledger_view *view);

#endif
