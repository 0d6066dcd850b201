#include "tools/agentctl/login/words.h"

#include <string.h>

#define BLANKS " \t\n"

int apps_split_words(char *line, char **words, int max)
{
    int count = 0;

    for (char *at = line + strspn(line, BLANKS); *at != '\0'; at += strspn(at, BLANKS)) {
        char quote = '\0', *out = at;

        if (count == max)
            return -1;
        words[count++] = out;
        for (; *at != '\0' && (quote != '\0' || strchr(BLANKS, *at) == NULL); at++) {
            if (*at == '\\' && at[1] != '\0' &&
                (quote == '\0' || (quote == '"' && strchr("\"\\$`", at[1]) != NULL)))
                *out++ = *++at;
            else if (*at == quote)
                quote = '\0';
            else if (quote == '\0' && (*at == '\'' || *at == '"'))
                quote = *at;
            else
                *out++ = *at;
        }
        if (quote != '\0')
            return -1;
        at += *at != '\0';
        *out = '\0';
    }
    return count;
}
