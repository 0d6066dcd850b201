"""Files of spreadsheets go into SmartBiz and come out: python3 test_import.py FOLDER-OF-PROGRAMS"""

from __future__ import annotations

import io
import itertools
import sys
import unittest
import zipfile
from typing import Any
from xml.dom import minidom

from rig import Api, Postgres, Reply, eventually

BIN = sys.argv.pop(1)
XLSX = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"
OFFICE = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
serial = itertools.count(1)


def relations(**parts: str) -> str:
    return (
        "<Relationships>"
        + "".join(
            f'<Relationship Id="{name}" Target="{target}" '
            f'Type="{OFFICE}/{name.strip("0123456789")}"/>'
            for name, target in parts.items()
        )
        + "</Relationships>"
    )


def cell(value: str | float | None, style: int = 0) -> str:
    if value is None:
        return "<c/>"
    if isinstance(value, str):
        return f'<c t="inlineStr"><is><r><t>{value}</t></r></is></c>'
    return f'<c s="{style}"><v>{value!r}</v></c>'


def workbook(*sheets: str, **more: str) -> bytes:
    """An .xlsx file; its first sheet is hidden. Style 1 has seven digits, 2 is a date, 3 and 4
    show two decimals."""
    names = "".join(
        f'<sheet name="S{i}" sheetId="{i}" r:id="worksheet{i}" '
        f'state="{"visible" if i else "hidden"}"/>'
        for i in range(len(sheets))
    )
    parts = {
        "_rels/.rels": relations(officeDocument="xl/workbook.xml"),
        "xl/workbook.xml": f'<workbook xmlns:r="{OFFICE}"><sheets>{names}</sheets></workbook>',
        "xl/_rels/workbook.xml.rels": relations(
            **{f"worksheet{i}": f"/xl/worksheets/{i}.xml" for i in range(len(sheets))},
            sharedStrings="strings.xml",
            styles="styles.xml",
        ),
        "xl/strings.xml": "<sst><si><t>Tee &amp; </t><r><t>Käse</t></r>"
        "<rPh><t>no</t></rPh></si></sst>",
        "xl/styles.xml": '<styleSheet><numFmts><numFmt numFmtId="170" formatCode="0000000"/>'
        '<numFmt numFmtId="171" formatCode="#,##0.00\\ [$€-407]"/></numFmts>'
        '<cellXfs><xf numFmtId="0"/><xf numFmtId="170"/><xf numFmtId="14"/><xf numFmtId="2"/>'
        '<xf numFmtId="171"/></cellXfs></styleSheet>',
        **{
            f"xl/worksheets/{i}.xml": f"<worksheet><sheetData>{rows}</sheetData></worksheet>"
            for i, rows in enumerate(sheets)
        },
        **more,
    }
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in parts.items():
            archive.writestr(name, text)
    return file.getvalue()


class ImportTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.postgres = Postgres()
        cls.api = Api(BIN, cls.postgres)

    @classmethod
    def tearDownClass(cls) -> None:
        code = cls.api.stop()
        cls.api.close()
        cls.postgres.close()
        assert code == 0, code

    def send(self, data: str | bytes, query: str = "", kind: str = "text/csv") -> Reply:
        body = data.encode() if isinstance(data, str) else data
        return self.api.call("POST", "/articles/import" + query, body, {"Content-Type": kind})

    def bring(self, data: str | bytes, query: str = "") -> dict[str, Any]:
        """Tries and imports: both say the same."""
        tried = self.send(data, query + ("&" if query else "?") + "dry_run=true")
        done = self.send(data, query)
        self.assertEqual(tried.status, 200, tried)
        told = {name: value for name, value in done.json.items() if name in tried.json}
        self.assertEqual({**told, "dry_run": True}, tried.json)
        return {**done.json, "status": done.status}

    def article(self, **fields: str | int) -> dict[str, Any]:
        return self.api.call(
            "POST",
            "/articles",
            {"name": f"Thing {next(serial)}", "price_cents": 1250, "stock": 10, **fields},
            status=201,
        ).json

    def now(self, article: dict[str, Any]) -> dict[str, Any]:
        return self.api.call("GET", f"/articles/{article['id']}", status=200).json

    def found(self, text: str) -> list[dict[str, Any]]:
        return self.api.call("GET", f"/articles?q={text}", status=200).json["items"]

    def exported(self, *skus: str) -> list[str]:
        lines = self.api.call("GET", "/export/articles.csv", status=200).body.decode().splitlines()
        return [lines[0], *(line for line in lines if line.split(",")[1] in skus)]

    def test_sold_pieces_stay_sold(self) -> None:
        article = self.article(sku="SOLD-1")
        lines = self.exported("SOLD-1")
        self.api.call("POST", f"/articles/{article['id']}/stock", {"change": -3}, status=200)
        text = "\n".join(lines).replace(",1250,", ",1300,")
        done = self.bring(text)
        self.assertEqual((done["updated"], done["stock_kept"]), (1, 1))
        self.assertEqual((self.now(article)["price_cents"], self.now(article)["stock"]), (1300, 7))
        done = self.bring(text.replace(",1300,", ",1400,"), "?stock=set&older_rows=take")
        self.assertEqual((self.now(article)["price_cents"], self.now(article)["stock"]), (1400, 10))
        # A list of one's own that has numbers and stock sets it, unless one says otherwise.
        self.bring("sku,stock\nSOLD-1,4\n", "?stock=keep")
        self.assertEqual(self.now(article)["stock"], 10)
        self.bring("sku,stock\nSOLD-1,4\n")
        self.assertEqual(self.now(article)["stock"], 4)

    def test_an_older_row_does_not_undo_a_later_change(self) -> None:
        article, other = self.article(sku="LATE-1"), self.article(sku="LATE-2")
        lines = self.exported("LATE-1", "LATE-2")
        self.api.call("PATCH", f"/articles/{article['id']}", {"price_cents": 2000}, status=200)
        text = "\n".join(lines).replace(",1250,", ",1300,")
        done = self.bring(text)
        self.assertEqual(
            (done["status"], done["older"], [e["line"] for e in done["errors"]]), (422, 1, [2])
        )
        self.assertEqual(done["errors"][0]["field"], "version")
        self.assertEqual(self.now(other)["price_cents"], 1250)
        done = self.bring(text, "?bad_rows=skip")
        self.assertEqual((done["status"], done["updated"], done["error_count"]), (200, 1, 1))
        self.assertEqual(
            (self.now(article)["price_cents"], self.now(other)["price_cents"]), (2000, 1300)
        )
        self.bring(text, "?older_rows=take")
        self.assertEqual(self.now(article)["price_cents"], 1300)

    def test_an_article_has_no_twin(self) -> None:
        article = self.article(sku="0031345", name="Tasse")
        done = self.bring("Nummer;Name;Preis\n31345;Tasse;8,50\n")
        self.assertEqual((done["created"], done["updated"]), (0, 1))
        self.assertEqual(done["sample"][0]["sku"], "0031345")
        self.assertEqual([a["id"] for a in self.found("31345")], [article["id"]])
        # By its id, when the number was changed in an export.
        done = self.bring("\n".join(self.exported("0031345")).replace("0031345", "TASSE-1"))
        self.assertEqual(
            (done["created"], done["updated"], self.now(article)["sku"]), (0, 1, "TASSE-1")
        )
        self.bring(f"id,price\n{article['id']},9\n")
        self.assertEqual(self.now(article)["price_cents"], 900)
        # An id of somewhere else is no reason to overwrite an article.
        done = self.bring(f"id,sku,name,price\n{article['id']},ELSE-1,Else,1\n")
        self.assertEqual((done["status"], done["errors"][0]["field"]), (422, "id"))
        self.article(sku="007"), self.article(sku="0007")
        done = self.bring("sku,price\n7,1\n")
        self.assertIn("several", done["errors"][0]["detail"])
        done = self.bring("sku,name,price\nTWO-1,a,1\nTWO-1,b,1\n007,x,2\n")
        self.assertEqual(
            [(e["line"], e["detail"]) for e in done["errors"]], [(3, "stands in line 2 already")]
        )

    def test_one_name_is_one_name(self) -> None:
        self.article(sku="NAME-1", name="Röst kaffee")
        for name in ("Ro\u0308st kaffee", "Röst\u00a0kaffee", '"Röst\nkaffee"', " Röst kaffee "):
            self.assertEqual(self.bring(f"sku,name\nNAME-1,{name}\n")["unchanged"], 1, name)

    def test_a_list_without_numbers(self) -> None:
        text = "id;name;price;stock\n700001;Quark;1,50;3\n700002;Molke;2;4\n"
        self.assertEqual(self.bring(text)["created"], 2)
        done = self.bring(text.replace("1,50", "1,60"))
        self.assertEqual((done["created"], done["updated"], done["unchanged"]), (0, 1, 1))
        self.assertEqual(self.bring("Bezeichnung;Preis\nquark;1,70\n")["updated"], 1)
        [quark] = self.found("quark")
        self.assertEqual((quark["sku"], quark["price_cents"]), (f"A-{quark['id']}", 170))
        # The number of a row somewhere else renames nothing here.
        done = self.bring(f"id;name;price\n{quark['id']};Senf;1\n")
        self.assertEqual((done["status"], done["errors"][0]["field"]), (422, "id"))
        done = self.bring("name;price\nSahne;1\nSahne;2\n")
        self.assertEqual([e["line"] for e in done["errors"]], [3])

    def test_good_rows_without_the_bad(self) -> None:
        text = (
            "sku;name;price;stock\nGOOD-1;Gut;1,50;3\n;x;1;1\nGOOD-2;ohne Preis;;\n"
            "GOOD-3;Auch gut;x;1\nGOOD-4;Gut;2;1\n"
        )
        done = self.bring(text)
        self.assertEqual(
            (done["status"], [(e["line"], e.get("field")) for e in done["errors"]]),
            (422, [(3, "sku"), (4, None), (5, "price")]),
        )
        self.assertEqual(self.found("GOOD-"), [])
        done = self.bring(text, "?bad_rows=skip")
        self.assertEqual(
            (done["status"], done["created"], done["error_count"], done["rows"]), (200, 2, 3, 5)
        )
        self.assertEqual({a["sku"] for a in self.found("GOOD-")}, {"GOOD-1", "GOOD-4"})

    def test_a_workbook(self) -> None:
        head = "".join(cell(text) for text in ("Art.-Nr.", "Bezeichnung", None, "Preis", "Bestand"))
        rows = (
            f'<row r="1">{cell("Preisliste")}</row><row r="4">{head}</row><row>'
            + cell(21345, 1)
            + '<c t="s"><v>0</v></c>'
            + cell(None)
            + cell(12.990000000000000213)
            + cell(1234.0)
            + "</row><row>"
            + cell("XL-2")
            + cell("_x000D_zwei")
            + cell(None)
            + cell(1.5)
            + cell(7)
            + '</row><row r="9">'
            + cell(45000, 2)
            + cell("Datum")
            + cell(None)
            + cell(1)
            + cell(7)
            + "</row>"
        )
        data = workbook("<row><c><v>1</v></c></row>", f"<row>{cell('Hinweise')}</row>", rows)
        done = self.bring(data, "?bad_rows=skip")
        self.assertEqual(
            (done["file"]["encoding"], done["file"]["names_line"], done["created"]), ("xlsx", 4, 2)
        )
        self.assertEqual([(e["line"], e["field"]) for e in done["errors"]], [(9, "sku")])
        [one], [two] = self.found("0021345"), self.found("XL-2")
        self.assertEqual(
            (one["name"], one["price_cents"], one["stock"]), ("Tee & Käse", 1299, 1234)
        )
        self.assertEqual((two["name"], two["price_cents"], two["stock"]), ("zwei", 150, 7))
        self.assertEqual(self.send(data, "?dry_run=true", XLSX).status, 200)

    def test_an_escaped_quotation_mark_stays_in_its_cell(self) -> None:
        rows = [("sku", "name", "price"), ("XL-27", "27_x0022_ Monitor", 1)]
        sheet = "".join(f"<row>{''.join(map(cell, row))}</row>" for row in rows)
        self.bring(workbook("", sheet))
        self.assertEqual([a["name"] for a in self.found("XL-27")], ['27" Monitor'])

    def test_workbooks_that_are_none(self) -> None:
        rows = f"<row>{cell('sku')}{cell('name')}{cell('price')}</row>"
        rows += f"<row>{cell('E-1')}{cell('&amp;')}{cell(1)}</row>"
        good = workbook("", rows)
        expanded = rows.replace("E-1", "&b;")
        entity = '<!DOCTYPE x [<!ENTITY a "aaaaaaaaaa"><!ENTITY b "&a;&a;&a;&a;">]>'
        for wrong in (
            good[:200],
            good[:-30],
            good.replace(b"PK\1\2", b"PK\1\3"),
            workbook(
                "",
                rows,
                **{"xl/worksheets/1.xml": f"{entity}<worksheet>{expanded}</worksheet>"},
            ),
            workbook(
                "",
                rows,
                **{"xl/worksheets/1.xml": "<worksheet>" + " " * (40 << 20) + "</worksheet>"},
            ),
            workbook(
                "", rows, **{"xl/strings.xml": "<sst>" + "<si><t>x</t></si>" * 3000000 + "</sst>"}
            ),
            workbook("", rows, **{"xl/workbook.xml": "<a>"}),
            workbook(""),
        ):
            reply = self.send(wrong)
            self.assertEqual((reply.status, reply.json["error_count"]), (422, 1), reply)
        self.assertEqual(self.send(good).json["created"], 1)

    def test_small_workbooks_that_unpack_to_much_work(self) -> None:
        """Each has valid rows, so only a limit refuses it."""
        rows = f"<row>{cell('sku')}{cell('name')}{cell('price')}</row>"
        rows += f"<row>{cell('W-1')}{cell('w')}{cell(1)}</row>"
        escapes = {"xl/strings.xml": "<sst><si><t>" + "_x0000_" * 100_000 + "</t></si></sst>"}
        padding = {"xl/styles.xml": "<a>" + " " * (20 << 20) + "</a>"}
        for name, book in {
            "depth": workbook("", rows + "<a>" * 200_000 + "</a>" * 200_000),
            "long attribute": workbook("", rows + '<a b="' + "c" * 3_000_000 + '"/>'),
            "long comments": workbook("", rows + ("<!--" + "c" * 200_000 + "-->") * 100),
            "many names": workbook("", rows + "".join(f"<a{i}/>" for i in range(200_000))),
            "one string often": workbook(
                "", rows + '<row><c t="s"><v>0</v></c></row>' * 200, **escapes),
            "styles for each sheet": workbook("", "", "", "", rows, **padding),
            "many sheets": workbook(*[""] * 100, rows),
        }.items():
            with self.subTest(name):
                reply = self.send(book)
                self.assertEqual((reply.status, reply.json["error_count"]), (422, 1), reply)
        self.assertEqual(self.send(workbook("", "", rows)).json["created"], 1)

    def test_files_for_a_spreadsheet_come_back_unchanged(self) -> None:
        self.article(
            sku="0099001",
            name='=1+1 "Öl"; süß',
            description="a\nb",
            price_cents=123456789,
            currency="CHF",
        )
        self.article(sku="1-2", name="Äpfel, rot", price_cents=5, stock=0)
        plain = self.api.call("GET", "/export/articles.csv", status=200).body.decode()
        self.assertTrue(plain.startswith("id,sku,name,description,price_cents,"))
        for language, head, price in (
            ("de", "id;Nummer;Name;Beschreibung;Preis;Währung", ';"1234567,89";'),
            ("en", "id,Number,Name,Description,Price,Currency", ",1234567.89,"),
        ):
            text = self.api.call(
                "GET", f"/export/articles.csv?language={language}", status=200
            ).body
            self.assertTrue(text.startswith(b"\xef\xbb\xbf" + head.encode()), text[:80])
            self.assertIn(price, text.decode())
            book = self.api.call("GET", f"/export/articles.xlsx?language={language}", status=200)
            self.assertIn("articles.xlsx", book.headers["Content-Disposition"])
            with zipfile.ZipFile(io.BytesIO(book.body)) as archive:
                sheet = archive.read("xl/worksheets/sheet1.xml").decode()
            self.assertIn("<t>=1+1 &quot;Öl&quot;; süß</t>".replace("&quot;", '"'), sheet)
            for data in (text, book.body):
                done = self.bring(data)
                self.assertEqual((done["created"], done["updated"], done["error_count"]), (0, 0, 0))
                self.assertGreater(done["unchanged"], 1)
        for name in ("customers", "orders", "movements"):
            self.assertTrue(
                self.api.call("GET", f"/export/{name}.xlsx", status=200).body.startswith(b"PK")
            )
        self.assertEqual(self.api.call("GET", "/export/orders.csv?language=fr").status, 400)

    def test_an_export_stays_xml_with_characters_that_xml_forbids(self) -> None:
        tea = self.article(sku="tea", name="Tea \uffff\ufffe", price_cents=1)
        book = self.api.call("GET", "/export/articles.xlsx", status=200)
        self.api.call("DELETE", f"/articles/{tea['id']}", status=204)
        with zipfile.ZipFile(io.BytesIO(book.body)) as archive:
            sheet = minidom.parseString(archive.read("xl/worksheets/sheet1.xml"))
        self.assertIn("Tea \ufffd\ufffd", sheet.toxml())

    def test_article_numbers_with_letters_and_spaces(self) -> None:
        made = self.article(sku="KÄ-1")
        done = self.bring("Nr;Name;Preis\nKA\u0308-1;Käse;3,50\nAB\u00a0100;Tee;2,00\n")
        self.assertEqual((done["created"], done["updated"]), (1, 1))
        self.assertEqual((self.now(made)["sku"], self.now(made)["price_cents"]), ("KÄ-1", 350))
        self.assertEqual(done["sample"][1]["sku"], "AB 100")

    def test_a_price_is_taken_as_the_spreadsheet_shows_it(self) -> None:
        def sheet(*prices: tuple[float, int]) -> bytes:
            rows = [cell("sku") + cell("name") + cell("price")]
            rows += [cell(f"R-{i}") + cell("R") + cell(*price) for i, price in enumerate(prices)]
            return workbook("", "".join(f"<row>{row}</row>" for row in rows))

        done = self.bring(sheet((2.975, 3), (1.005, 4), (1 / 3, 4), (7, 3), (0.004, 3)))
        self.assertEqual([row["price_cents"] for row in done["sample"]], [298, 101, 33, 700, 0])
        [error] = self.bring(sheet((2.975, 0)))["errors"]
        self.assertIn("more than two decimals", error["detail"])

    def customers(self, data: str | bytes, query: str = "") -> dict[str, Any]:
        body = data.encode() if isinstance(data, str) else data
        headers = {"Content-Type": "text/csv"}
        return self.api.call("POST", "/customers/import" + query, body, headers).json

    def test_customers_with_split_names_and_addresses(self) -> None:
        text = (
            "Kunden 2026\r\nID;Vorname;Name;Firma;E-Mail;Mobil;Straße;PLZ;Ort;Rabatt\r\n"
            "1;Änne;Groß;;aenne@split.test;0171 123;Weg 1;01067;Dresden;5\r\n"
            "2;;;Tee AG;tee@split.test;;;;Köln;\r\n"
        ).encode("cp1252")
        self.assertEqual(self.customers(text, "?dry_run=true")["created"], 2)
        done = self.customers(text)
        self.assertEqual((done["created"], done["file"]["unused"]), (2, "Rabatt"))
        stored = self.api.call("GET", "/customers?q=split.test&sort=email").json["items"]
        self.assertEqual(
            [(one["name"], one["phone"], one["address"]) for one in stored],
            [("Änne Groß", "0171 123", "Weg 1\n01067 Dresden"), ("Tee AG", "", "Köln")],
        )
        self.assertEqual(self.customers(text)["unchanged"], 2)
        done = self.customers("email,phone\nTEE@split.test,0221 1\n")
        self.assertEqual((done["updated"], done["sample"][0]["name"]), (1, "Tee AG"))

    def test_customers_with_errors_change_nothing(self) -> None:
        text = (
            "name,email,phone\nA,a@bad.test,\nB,A@bad.test,\nC,,\nD,d,\n,e@bad.test,\n"
            "F,f@bad.test,4.9171E+11\n"
        )
        errors = [(one["line"], one.get("field")) for one in self.customers(text)["errors"]]
        expected = [(3, "email"), (4, "email"), (5, "email"), (6, None), (7, "phone")]
        self.assertEqual(errors, expected)
        self.assertEqual(self.api.call("GET", "/customers?q=bad.test").json["items"], [])
        self.assertEqual(self.customers(text, "?bad_rows=skip")["created"], 1)

    def test_an_export_of_customers_undoes_no_later_change(self) -> None:
        body = {"name": "Ann", "email": "ann@old.test", "phone": "+49 1", "address": "a\nb"}
        path = f"/customers/{self.api.call('POST', '/customers', body, status=201).json['id']}"
        exports = [
            self.api.call("GET", f"/export/customers.{form}").body
            for form in ("csv", "csv?language=de", "xlsx?language=en")
        ]
        for export in exports:
            done = self.customers(export)
            self.assertEqual((done["unchanged"], done["error_count"]), (done["rows"], 0))
        self.api.call("PATCH", path, {"email": "ann@new.test"}, status=200)
        self.assertEqual(self.customers(exports[0])["errors"][0]["field"], "version")
        self.assertEqual(self.customers(exports[0], "?older_rows=take")["updated"], 1)
        self.assertEqual(self.api.call("GET", path).json["email"], "ann@old.test")

    def test_many_customers(self) -> None:
        text = "name,email\n" + "".join(f"N {i},n{i}@many.test\n" for i in range(20000))
        self.assertEqual(self.customers(text)["created"], 20000)
        self.assertEqual(self.customers(text)["unchanged"], 20000)
        self.postgres.sql("UPDATE customers SET archived_at = now() WHERE email LIKE '%@many.test'")

    def test_a_large_file(self) -> None:
        lines = [f"L-{i:05};Artikel Nummer {i};{i % 90},50;{i}" for i in range(20000)]
        text = "sku;name;price;stock\n" + "\n".join(lines)
        self.assertEqual(self.bring(text)["created"], 20000)
        self.assertEqual(self.bring(text)["unchanged"], 20000)
        self.assertEqual(self.send(text + "\nL-X;x;1;1\n").json["errors"][0]["line"], 20002)
        self.postgres.sql("UPDATE articles SET archived_at = now() WHERE sku LIKE 'L-%'")


class StaleStatistics(unittest.TestCase):
    def test_an_import_reads_each_stored_row_a_few_times(self) -> None:
        """PostgreSQL believes that the tables are empty, because all rows were deleted before it
        last looked at them."""
        count = 300
        files = {
            "articles": "sku;name;price\n" + "".join(f"{i:05};N {i};1\n" for i in range(count)),
            "customers": "name,email\n" + "".join(f"N {i},n{i}@many.test\n" for i in range(count)),
        }
        postgres = Postgres(["autovacuum = off"])
        self.addCleanup(postgres.close)
        api = Api(BIN, postgres)
        self.addCleanup(api.close)

        def bring(table: str, text: str | bytes) -> dict[str, Any]:
            headers = {"Content-Type": "text/csv"}
            return api.call("POST", f"/{table}/import", text, headers, status=200).json

        for table, text in files.items():
            bring(table, text)
            postgres.sql(f"UPDATE {table} SET archived_at = now(); VACUUM ANALYZE {table}")
            self.assertEqual(bring(table, text)["created"], count)
            self.assertEqual(bring(table, text)["unchanged"], count)
            export = api.call("GET", f"/export/{table}.csv", status=200).body
            self.assertEqual(bring(table, export.replace(b"N ", b"M "))["updated"], count)
        api.stop()  # a server process reports its counts before it ends
        others = "SELECT pid FROM pg_stat_activity WHERE usename = user AND pid <> pg_backend_pid()"
        eventually(lambda: not postgres.sql(others), "the connections of the API stay")
        for table in files:
            [[read]] = postgres.sql(
                f"SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE relname = '{table}'"
            )
            self.assertIn(int(read), range(count, 50 * count), table)


if __name__ == "__main__":
    unittest.main(verbosity=1)
