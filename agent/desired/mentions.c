#include "agent/desired/mentions.h"

#include <ctype.h>
#include <string.h>

bool mentions_is_name_byte(char c)
{
    return isalnum((unsigned char)c) || c == '-' || c == '.';
}

bool mentions_in_text(const char *text, const char *word)
{
    size_t len = strlen(word);

    for (const char *at = strcasestr(text, word); at != NULL; at = strcasestr(at + 1, word))
        if ((at == text || !isalnum((unsigned char)word[0]) || !mentions_is_name_byte(at[-1])) &&
            (!mentions_is_name_byte(word[len - 1]) || !mentions_is_name_byte(at[len])))
            return true;
    return false;
}

const char *mentions_text_at(const struct desired_workload *w, size_t index)
{
    for (size_t i = 0; w->command[i] != NULL; i++)
        if (index-- == 0)
            return w->command[i];
    if (index < w->env.count)
        return w->env.pairs[index].value;
    index -= w->env.count;
    return index < w->file_count ? w->files[index].text : NULL;
}

bool mentions(const struct desired_workload *w, const char *word)
{
    const char *text;

    for (size_t i = 0; (text = mentions_text_at(w, i)) != NULL; i++)
        if (mentions_in_text(text, word))
            return true;
    return false;
}
