/* The definition of the next plan: the settings of today with the topics as they are (R0). */
#ifndef TOPICS_DEFINITION_H
#define TOPICS_DEFINITION_H

#include "config/config.h"
#include "kafka/topic_sides.h"
#include "ledger/ledger.h"

/* `named`: the outputs that a SQL pipeline's rows have named. ERR_DECISION names the first topic
 * that isn't there. An input of `known` that isn't there is left out, as long as another one is
 * there; NULL = none is left out. So is one that only a pattern chooses while its output isn't
 * there, unless `needs_all`; and whatever is in `held`. */
MUST_CHECK bool topics_definition_make(const struct config *config,
                                       const struct topic_sides *metadata, char *const *named,
                                       size_t named_count, const struct ledger_inputs *known,
                                       const struct config_list *held, bool needs_all,
                                       struct definition *definition_out, struct err *err);

#endif
