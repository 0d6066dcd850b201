#include "workloads/smartbiz-api/sheets/xlsx_book.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "workloads/smartbiz-api/sheets/xml_part.h"

#define ID_MAX 64
#define FORMATS_MAX 512 /* custom number formats */

/* ---- relationships: the paths of the parts ---- */

struct relations {
    struct xlsx_book *book;
    const char *folder; /* "xl/" */
    const char *sheet;  /* the sheet's id, or NULL to find the workbook */
};

static void set_path(char path[BOOK_PATH_MAX], const char *folder, const char *target)
{
    if (target[0] == '/')
        snprintf(path, BOOK_PATH_MAX, "%s", target + 1);
    else
        snprintf(path, BOOK_PATH_MAX, "%s%s", folder, target);
}

static void on_relationship(void *context, const char *name, const char **attributes)
{
    const struct relations *relations = context;
    struct xlsx_book *book = relations->book;
    const char *id = xml_attribute(attributes, "Id");
    const char *type = xml_attribute(attributes, "Type");
    const char *target = xml_attribute(attributes, "Target");

    if (strcmp(name, "Relationship") != 0 || id == NULL || type == NULL || target == NULL)
        return;
    if (relations->sheet == NULL) {
        if (text_ends_with(type, "/officeDocument"))
            set_path(book->workbook, "", target);
    } else if (strcmp(id, relations->sheet) == 0) {
        set_path(book->sheet, relations->folder, target);
    } else if (text_ends_with(type, "/sharedStrings")) {
        set_path(book->strings, relations->folder, target);
    } else if (text_ends_with(type, "/styles")) {
        set_path(book->styles, relations->folder, target);
    }
}

static const struct xml_events relation_events = {.start = on_relationship};

/* ---- the workbook's sheets ---- */

struct sheets {
    struct xlsx_book *book;
    unsigned left; /* visible sheets still to skip */
    char id[ID_MAX];
};

static void on_sheet(void *context, const char *name, const char **attributes)
{
    struct sheets *sheets = context;
    const char *state = xml_attribute(attributes, "state");
    const char *from = xml_attribute(attributes, "date1904");
    const char *id = NULL;

    if (strcmp(name, "workbookPr") == 0 && from != NULL)
        sheets->book->from_1904 = strcmp(from, "1") == 0 || strcmp(from, "true") == 0;
    if (strcmp(name, "sheet") != 0 || (state != NULL && strcmp(state, "visible") != 0))
        return;
    /* Finds r:id, not sheetId. The file may use any namespace prefix. */
    for (; attributes[0] != NULL; attributes += 2)
        if (text_ends_with(attributes[0], ":id"))
            id = attributes[1];
    if (id != NULL && sheets->left-- == 0)
        snprintf(sheets->id, sizeof sheets->id, "%s", id);
}

static const struct xml_events sheet_events = {.start = on_sheet};

/* ---- shared strings ---- */

struct texts {
    struct xlsx_book *book;
    bool in_text;
    bool in_phonetic; /* inside a Japanese phonetic guide, which is skipped */
};

static void on_string_start(void *context, const char *name, const char **attributes)
{
    struct texts *texts = context;

    (void)attributes;
    texts->in_text = strcmp(name, "t") == 0;
    texts->in_phonetic = texts->in_phonetic || strcmp(name, "rPh") == 0;
}

static void on_string_end(void *context, const char *name)
{
    struct texts *texts = context;

    texts->in_text = false;
    if (strcmp(name, "rPh") == 0)
        texts->in_phonetic = false;
    if (strcmp(name, "si") != 0)
        return;
    out_char(&texts->book->texts, '\0');
    out_bytes(&texts->book->ends, (const char *)&texts->book->texts.len, sizeof(size_t));
}

static void on_string_text(void *context, const char *text, int len)
{
    struct texts *texts = context;

    if (texts->in_text && !texts->in_phonetic)
        out_bytes(&texts->book->texts, text, (size_t)len);
}

static const struct xml_events text_events = {on_string_start, on_string_end, on_string_text};

const char *book_text(const struct xlsx_book *book, size_t index)
{
    size_t begin = 0;

    if (index >= book->ends.len / sizeof begin)
        return "";
    if (index > 0)
        memcpy(&begin, book->ends.data + (index - 1) * sizeof begin, sizeof begin);
    return book->texts.data + begin;
}

/* ---- formats ---- */

struct formats {
    struct xlsx_book *book;
    size_t count;
    struct {
        long id;
        unsigned char shown;
    } own[FORMATS_MAX];
    size_t styles;
    bool in_cells; /* inside cellXfs, whose order gives the style indexes */
};

/* Classifies a format code: "dd.mm.yyyy" is a date, and "0000000" pads with zeros. Text in quotes
 * or brackets is ignored. */
static unsigned char classify_format(const char *code)
{
    size_t zeros = strspn(code, "0");
    char closed_by = '\0';
    bool cents = false;

    if (zeros > 1 && zeros < 20 && code[zeros] == '\0')
        return (unsigned char)zeros;
    for (; *code != '\0' && *code != ';'; code++) {
        if (closed_by != '\0')
            closed_by = *code == closed_by ? '\0' : closed_by;
        else if (*code == '"' || *code == '[')
            closed_by = *code == '"' ? '"' : ']';
        else if (*code == '\\' && code[1] != '\0')
            code++;
        else if (strchr("yYmMdDhHsS", *code) != NULL)
            return BOOK_DATE;
        else if (*code == '%')
            return BOOK_PLAIN;
        else if (*code == '.' && strspn(code + 1, "0#?") == 2)
            cents = code[3] != 'E';
    }
    return cents ? BOOK_CENTS : BOOK_PLAIN;
}

static unsigned char find_format(const struct formats *formats, long id)
{
    for (size_t i = 0; i < formats->count; i++)
        if (formats->own[i].id == id)
            return formats->own[i].shown;
    if (id == 2 || id == 4 || id == 7 || id == 8 || id == 39 || id == 40 || id == 43 || id == 44)
        return BOOK_CENTS;
    return (id >= 14 && id <= 22) || (id >= 27 && id <= 36) || (id >= 45 && id <= 47) ||
                   (id >= 50 && id <= 58)
               ? BOOK_DATE
               : BOOK_PLAIN;
}

static void format_start(void *context, const char *name, const char **attributes)
{
    struct formats *formats = context;
    const char *id = xml_attribute(attributes, "numFmtId");
    const char *code = xml_attribute(attributes, "formatCode");

    if (strcmp(name, "cellXfs") == 0)
        formats->in_cells = true;
    if (id == NULL)
        return;
    if (strcmp(name, "numFmt") == 0 && code != NULL && formats->count < FORMATS_MAX) {
        formats->own[formats->count].id = strtol(id, NULL, 10);
        formats->own[formats->count++].shown = classify_format(code);
    } else if (strcmp(name, "xf") == 0 && formats->in_cells && formats->styles < BOOK_STYLES_MAX) {
        formats->book->shown[formats->styles++] = find_format(formats, strtol(id, NULL, 10));
    }
}

static void format_end(void *context, const char *name)
{
    struct formats *formats = context;

    if (strcmp(name, "cellXfs") == 0)
        formats->in_cells = false;
}

static const struct xml_events format_events = {.start = format_start, .end = format_end};

/* ---- opening ---- */

bool book_open(struct xlsx_book *book, struct xml_archive *archive, unsigned sheet)
{
    struct relations relations = {.book = book, .folder = ""};
    struct sheets sheets = {.book = book, .left = sheet};
    struct texts texts = {.book = book};
    struct formats formats = {.book = book};
    char folder[BOOK_PATH_MAX];
    char path[BOOK_PATH_MAX + 16];
    const char *slash;

    memset(book, 0, sizeof *book);
    out_init(&book->texts, NULL, 0, BOOK_TEXT_MAX);
    out_init(&book->ends, NULL, 0, BOOK_TEXT_MAX);
    if (!xml_part_read(archive, "_rels/.rels", &relation_events, &relations) ||
        !xml_part_read(archive, book->workbook, &sheet_events, &sheets))
        return false;
    if (sheets.id[0] == '\0')
        return true;
    slash = strrchr(book->workbook, '/');
    snprintf(folder, sizeof folder, "%.*s", slash != NULL ? (int)(slash + 1 - book->workbook) : 0,
             book->workbook);
    snprintf(path, sizeof path, "%s_rels/%s.rels", folder, book->workbook + strlen(folder));
    relations.folder = folder;
    relations.sheet = sheets.id;
    return xml_part_read(archive, path, &relation_events, &relations) &&
           (book->strings[0] == '\0' ||
            xml_part_read(archive, book->strings, &text_events, &texts)) &&
           (book->styles[0] == '\0' ||
            xml_part_read(archive, book->styles, &format_events, &formats)) &&
           !book->texts.failed && !book->ends.failed;
}

void book_free(struct xlsx_book *book)
{
    out_free(&book->texts);
    out_free(&book->ends);
}
