/* Every encoding, separator, heading and number format imports the same articles, or gives an error
 * with its line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/err.h"
#include "workloads/lib/emit.h"
#include "workloads/smartbiz-api/limits.h"
#include "workloads/smartbiz-api/sheets/charset.h"
#include "workloads/smartbiz-api/sheets/heading.h"
#include "workloads/smartbiz-api/sheets/import_rows.h"

/* ---- numbers ---- */

static void assert_figure(const char *text, enum decimal_mark mark, int64_t value,
                          const char *currency)
{
    struct figure figure;

    if (figure_read(text, 2, mark, &figure) != FIGURE_READ || figure.value != value ||
        strcmp(figure.currency, currency) != 0)
        fail_msg("\"%s\" is %lld %s", text, (long long)figure.value, figure.currency);
}

static void amounts(void **state)
{
    static const struct {
        const char *text;
        int64_t cents;
        const char *currency;
    } good[] = {
        {"12", 1200, ""},
        {"12.3", 1230, ""},
        {"12,34", 1234, ""},
        {"0.05", 5, ""},
        {",99", 99, ""},
        {"1.234,50", 123450, ""},
        {"1,234.50", 123450, ""},
        {"1'234.50", 123450, ""},
        {"1’234.50", 123450, ""},
        {"1 234,50", 123450, ""},
        {"1\u00a0234,50", 123450, ""},
        {"1\u202f234,50", 123450, ""},
        {"1.234.567", 123456700, ""},
        {"12,34,567.5", 123456750, ""},
        {"4,50 €", 450, "EUR"},
        {"€4.50", 450, "EUR"},
        {"4,50\u00a0€", 450, "EUR"},
        {"4,5 EUR", 450, "EUR"},
        {"CHF 12.–", 1200, "CHF"},
        {"12,- €", 1200, "EUR"},
        {"$1,234.50", 123450, "USD"},
        {"£5", 500, "GBP"},
        {"12.5000", 1250, ""},
        {"2.9999999999999996", 300, ""},
        {"0.07000000000000001", 7, ""},
        {"2999.9700000000003", 299997, ""},
        {"-5", -500, ""},
        {"+5", 500, ""},
    };
    static const char *const none[] = {
        "",     "abc",      "1.",         "1,2,3",   "1.23.4", "1e",  "12€50",
        "1.-5", "12 50",    "12.10.2026", "5 Stück", "1..2",   "--5", "1234567890123456789",
        "€",    "1,234,56", "12/5"};
    struct figure figure;
    (void)state;

    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++)
        assert_figure(good[i].text, MARK_UNKNOWN, good[i].cents, good[i].currency);
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++)
        if (figure_read(none[i], 2, MARK_UNKNOWN, &figure) != FIGURE_NONE)
            fail_msg("\"%s\" was read as %lld", none[i], (long long)figure.value);
    /* One mark followed by three digits is ambiguous; the rest of the file decides. */
    assert_int_equal(figure_read("1.234", 2, MARK_UNKNOWN, &figure), FIGURE_UNCLEAR);
    assert_int_equal(figure_read("1,234", 2, MARK_UNKNOWN, &figure), FIGURE_UNCLEAR);
    assert_figure("1.234", MARK_COMMA, 123400, "");
    assert_figure("1,234", MARK_POINT, 123400, "");
    assert_int_equal(figure_read("1,234", 2, MARK_COMMA, &figure), FIGURE_FINE);
    assert_int_equal(figure_read("0.333", 2, MARK_POINT, &figure), FIGURE_FINE);
    assert_int_equal(figure_read("0.3333333333333333", 2, MARK_POINT, &figure), FIGURE_FINE);
    assert_int_equal(figure_read("4,00638E+12", 2, MARK_UNKNOWN, &figure), FIGURE_SHORT);
    /* Counts have no decimals, so only three zeros are ambiguous. */
    assert_int_equal(figure_read("1,200", 0, MARK_UNKNOWN, &figure), FIGURE_READ);
    assert_int_equal(figure.value, 1200);
    assert_int_equal(figure.mark, MARK_POINT);
    assert_int_equal(figure_read("5,000", 0, MARK_UNKNOWN, &figure), FIGURE_UNCLEAR);
    assert_int_equal(figure_read("5,000", 0, MARK_COMMA, &figure), FIGURE_READ);
    assert_int_equal(figure.value, 5);
}

/* ---- headings ---- */

static void headings(void **state)
{
    static const struct {
        const char *text;
        enum heading heading;
        const char *currency;
    } known[] = {
        {"sku", HEADING_SKU, ""},
        {"Art.-Nr.", HEADING_SKU, ""},
        {"ARTIKELNUMMER", HEADING_SKU, ""},
        {" Item No. ", HEADING_SKU, ""},
        {"Bezeichnung", HEADING_NAME, ""},
        {"Währung", HEADING_CURRENCY, ""},
        {"WÄHRUNG", HEADING_CURRENCY, ""},
        {"Wa\u0308hrung", HEADING_CURRENCY, ""},
        {"Preis (€)", HEADING_PRICE, "EUR"},
        {"Preis in CHF", HEADING_PRICE, "CHF"},
        {"Unit price", HEADING_PRICE, ""},
        {"price_cents", HEADING_PRICE_CENTS, ""},
        {"Min. stock", HEADING_MIN_STOCK, ""},
        {"Lagerbestand", HEADING_STOCK, ""},
        {"created_at", HEADING_UNUSED, ""},
        {"Farbe", HEADING_UNKNOWN, ""},
        {"", HEADING_UNKNOWN, ""},
    };
    char currency[4];
    (void)state;

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (heading_read(known[i].text, currency) != known[i].heading ||
            strcmp(currency, known[i].currency) != 0)
            fail_msg("\"%s\"", known[i].text);
}

/* ---- files ---- */

enum encoding {
    UTF8,
    UTF8_MARK,
    UTF16_LITTLE,
    UTF16_BIG,
    UTF16_BARE, /* without a byte order mark */
    WINDOWS,
    ENCODINGS,
};

/* @text is UTF-8 of characters below U+0100 and €. */
static size_t encode(const char *text, enum encoding encoding, char *bytes)
{
    static const char *const marks[ENCODINGS] = {"", "\xef\xbb\xbf", "\xff\xfe", "\xfe\xff", "",
                                                 ""};
    size_t len = strlen(marks[encoding]);

    memcpy(bytes, marks[encoding], len);
    for (size_t n; *text != '\0'; text += n) {
        unsigned c = (unsigned char)*text;
        n = utf8_sequence(text, strlen(text));
        assert_true(n > 0);
        if (n == 2)
            c = (c & 0x1f) << 6 | ((unsigned char)text[1] & 0x3f);
        if (n == 3)
            c = 0x20ac;
        if (encoding <= UTF8_MARK) {
            memcpy(bytes + len, text, n);
            len += n;
        } else if (encoding == WINDOWS) {
            bytes[len++] = (char)(c == 0x20ac ? 0x80 : c);
        } else {
            bytes[len + (encoding == UTF16_BIG)] = (char)(c & 0xff);
            bytes[len + (encoding != UTF16_BIG)] = (char)(c >> 8);
            len += 2;
        }
    }
    return len;
}

static struct import_rows *read_bytes(const char *bytes, size_t len, enum decimal_mark mark)
{
    struct import_rows *rows = malloc(sizeof *rows);

    assert_non_null(rows);
    assert_int_equal(import_read(rows, IMPORT_ARTICLES, bytes, len, mark), ERR_NONE);
    return rows;
}

static void free_rows(struct import_rows *rows)
{
    import_free(rows);
    free(rows);
}

/* Replaces each "|" with @separator, and ends lines with @end. */
static void format_csv(const char *text, const char *separator, const char *end, char *spelled)
{
    for (; *text != '\0'; text++)
        if (*text == '|' || *text == '\n')
            spelled = stpcpy(spelled, *text == '|' ? separator : end);
        else
            *spelled++ = *text;
    *spelled = '\0';
}

static void every_format_gives_the_same_rows(void **state)
{
    static const char *const files[] = {
        "sku|name|price|stock\nK-1|Röstkaffee Köln|1234,50|40\nK-2|Äpfel \"süß\"|4,50 €|1200\n",
        ("Liste\n\nBESTAND|Art.-Nr.|Farbe|Preis|Bezeichnung\n40|K-1|rot|1.234,50|Röstkaffee Köln\n"
         "\n1.200|K-2||4,50 €|Äpfel \"süß\"\n"),
        ("name|sku|price|stock||\nRöstkaffee Köln|K-1|1'234.50|40||\n"
         "Äpfel \"süß\"|K-2|€4.50|1'200||\n||||\n|||||\n"),
        "price_cents|stock|sku|name\n123450|40|K-1| Röstkaffee Köln \n450|1200|K-2|Äpfel \"süß\"",
    };
    static const char *const separators[] = {";", "\t", "|"};
    static const char *const ends[] = {"\n", "\r\n", "\r"};
    (void)state;

    for (size_t n = 0; n < 4 * 3 * 3 * ENCODINGS; n++) {
        enum encoding encoding = (enum encoding)(n % ENCODINGS);
        const char *separator = separators[n / ENCODINGS % 3];
        char text[1024];
        char bytes[2048];
        struct import_rows *rows;
        format_csv(files[n / ENCODINGS / 9], separator, ends[n / ENCODINGS / 3 % 3], text);
        rows = read_bytes(bytes, encode(text, encoding, bytes), MARK_UNKNOWN);
        if (rows->error_count > 0)
            fail_msg("%s\nencoding %d: %s %s", text, encoding, rows->errors[0].field,
                     rows->errors[0].detail);
        assert_string_equal(rows->arrays[IMPORT_SKU].data, "{\"K-1\",\"K-2\"}");
        assert_string_equal(rows->arrays[IMPORT_NAME].data,
                            "{\"Röstkaffee Köln\",\"Äpfel \\\"süß\\\"\"}");
        assert_string_equal(rows->arrays[IMPORT_PRICE_CENTS].data, "{\"123450\",\"450\"}");
        assert_string_equal(rows->arrays[IMPORT_STOCK].data, "{\"40\",\"1200\"}");
        assert_int_equal(rows->separator, separator[0]);
        free_rows(rows);
    }
}

static void assert_mistakes(const char *text, size_t len, const char *expected)
{
    struct import_rows *rows = read_bytes(text, len, MARK_UNKNOWN);
    char found[1024] = "";

    for (size_t i = 0; i < rows->error_count; i++)
        snprintf(found + strlen(found), sizeof found - strlen(found), "%zu %s: %.24s\n",
                 rows->errors[i].line, rows->errors[i].field, rows->errors[i].detail);
    assert_string_equal(found, expected);
    free_rows(rows);
}
#define ASSERT_MISTAKES(text, expected) assert_mistakes(text, sizeof(text) - 1, expected)

static void errors_name_their_line(void **state)
{
    (void)state;
    ASSERT_MISTAKES("", "1 : the file is empty\n");
    ASSERT_MISTAKES("a,b\nc,d\n", "1 : no line names the column\n");
    ASSERT_MISTAKES("stock,price\n3,1\n", "1 sku: is missing in the line t\n"
                                          "2 sku: is missing\n");
    ASSERT_MISTAKES("sku,price,preis\nx,1,2\n", "1 : \"preis\" names a column t\n");
    ASSERT_MISTAKES("sku;price\nA;1,5\n\n;2\nB;x\nC;#NV\nD;1;7\n1,2E+12;1\n01. Feb;1\n",
                    "4 sku: is missing\n5 price: must be a price like 12.\n"
                    "6 price: is #NV: a formula of the\n"
                    "7 : has 3 fields; the line o\n"
                    "8 sku: was shortened by a sprea\n"
                    "9 sku: is a date: a spreadsheet\n");
    ASSERT_MISTAKES("sku,price\nA,\"1.234\"\nB,5\n", "2 price: \"1.234\" can be read in t\n");
    ASSERT_MISTAKES("sku,price CHF\nA,5 EUR\n", "2 currency: is CHF, and the price is\n");
    ASSERT_MISTAKES("sku,name\nA,\"b\n", "2 : a quotation mark is in t\n");
    /* Files from DOS, from a Mac, and with mixed encodings. */
    ASSERT_MISTAKES("sku;name\nA;x\nB;K\x94ln\n", "3 : has letters that are nei\n");
    ASSERT_MISTAKES("sku;name\nB;M\x81ller\n", "2 : has letters that are nei\n");
    ASSERT_MISTAKES("sku;name\nB;K\x8ase\n", "2 : has letters that are nei\n");
    ASSERT_MISTAKES("sku;name\nB;K\xc3\xa4se\nC;K\xe4se\n", "3 : has letters that are nei\n");
    ASSERT_MISTAKES("\xd0\xcf\x11\xe0\xa1\xb1", "1 : this is an old or an enc\n");
    ASSERT_MISTAKES("PK\3\4 and nothing more", "1 : this file cannot be read\n");
}

static void literals(void **state)
{
    static const char text[] = "stock,sku,name,id\n5,A,\"x \"\"y\"\" \\\",7\n,B,NULL,8\n";
    struct import_rows *rows = read_bytes(text, sizeof text - 1, MARK_UNKNOWN);
    (void)state;

    assert_int_equal(rows->error_count, 0);
    assert_int_equal(rows->rows, 2);
    assert_true(rows->is_export);
    assert_string_equal(rows->arrays[IMPORT_LINE].data, "{\"2\",\"3\"}");
    assert_string_equal(rows->arrays[IMPORT_ID].data, "{\"7\",\"8\"}");
    assert_string_equal(rows->arrays[IMPORT_SKU].data, "{\"A\",\"B\"}");
    assert_string_equal(rows->arrays[IMPORT_NAME].data, "{\"x \\\"y\\\" \\\\\",\"NULL\"}");
    assert_string_equal(rows->arrays[IMPORT_STOCK].data, "{\"5\",NULL}");
    assert_string_equal(rows->arrays[IMPORT_CURRENCY].data, "{NULL,NULL}");
    free_rows(rows);
}

static void decimal_mark_is_required_only_if_ambiguous(void **state)
{
    static const char unclear[] = "sku,price\nA,\"1.234\"\n";
    static const char clear[] = "sku;price\nA;1.234\nB;2,50\n";
    struct import_rows *rows = read_bytes(unclear, sizeof unclear - 1, MARK_UNKNOWN);
    (void)state;

    assert_true(rows->asks_mark);
    free_rows(rows);
    rows = read_bytes(unclear, sizeof unclear - 1, MARK_COMMA);
    assert_false(rows->asks_mark);
    assert_string_equal(rows->arrays[IMPORT_PRICE_CENTS].data, "{\"123400\"}");
    free_rows(rows);
    rows = read_bytes(clear, sizeof clear - 1, MARK_UNKNOWN);
    assert_false(rows->asks_mark);
    assert_string_equal(rows->arrays[IMPORT_PRICE_CENTS].data, "{\"123400\",\"250\"}");
    free_rows(rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(amounts),
        cmocka_unit_test(headings),
        cmocka_unit_test(every_format_gives_the_same_rows),
        cmocka_unit_test(errors_name_their_line),
        cmocka_unit_test(literals),
        cmocka_unit_test(decimal_mark_is_required_only_if_ambiguous),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
