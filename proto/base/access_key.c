#include "proto/base/access_key.h"

bool access_allows(const struct access_key *key, bool needs_signatures,
                   const struct access_row *row)
{
    bool is_granted = (key->granted & (unsigned)row->right) != 0;

    if (key->app[0] != '\0')
        return is_granted && row->scope != SCOPE_CLUSTER;
    /* Without signatures, this key can push a program that runs as root. */
    return is_granted || row->is_like_git || !needs_signatures;
}
